// The sections of the console, in the order of the menu.
//
//   path, name   the first part of its addresses, and its name in the menu
//   list, item   draw #/PATH and #/PATH/ITEM: ({item, query}) => {title, tone, badges, about, actions, body}
//   needs        what the caller must be allowed to do: see may
//   listed       whether the menu has it; a section without an icon is listed under another
//   alarms       the number of things in it that need attention
//   tone         of that number, if it is not trouble

import { alertsPage } from './alerts.js'
import { checksPage } from './checks.js'
import { coloPage, colosPage, upstreamPage } from './colos.js'
import { drainsPage } from './drains.js'
import { incidentPage, incidentsPage } from './incidents.js'
import { namePage } from './name.js'
import { namesPage } from './names.js'
import { nodesPage } from './nodes.js'
import { overviewPage } from './overview.js'
import { tokensPage } from './tokens.js'
import { weakPointsPage } from './weak.js'
import { world } from './world.js'
import { zonePage } from './zone.js'
import { zonesPage } from './zones.js'

const circle = 'M10 2.5a7.5 7.5 0 1 0 0 15a7.5 7.5 0 1 0 0-15'

export const sections = [
  {
    path: '', name: 'Overview', list: overviewPage,
    icon: 'M3 3h5.5v7H3zM11.5 3H17v4h-5.5zM3 13h5.5v4H3zM11.5 10H17v7h-5.5z',
  },
  {
    path: 'names', name: 'Names', list: namesPage, item: namePage,
    icon: 'M2 10h5c3 0 3-5 6-5h4M7 10c3 0 3 5 6 5h4M15 2.5L17.5 5L15 7.5M15 12.5l2.5 2.5l-2.5 2.5',
    alarms: () => (world.status.effect.level === 'down' ? world.status.effect.names : 0),
  },
  {
    path: 'zones', name: 'Zones', list: zonesPage, item: zonePage,
    icon: 'M4 2.5h8l4 4v11H4zM7 10h6M7 13.5h6M7 6.5h2',
    alarms: () => world.scene.bad_zones,
  },
  {
    path: 'colos', name: 'Colos', list: colosPage, item: coloPage, needs: 'operate',
    icon: `${circle}M2.5 10h15M10 2.5c-4 4-4 11 0 15c4-4 4-11 0-15`,
    listed: () => world.status.colos.length > 0,
    alarms: () => world.status.colos.filter(c => c.uplinks.some(u => u.verdict === 'down')).length,
  },
  { path: 'upstreams', under: 'colos', list: colosPage, item: upstreamPage, needs: 'operate' },
  {
    path: 'checks', name: 'Checks', list: checksPage, needs: 'operate',
    icon: 'M2 10.5h3.5L8 4l4 12l2.5-5.5H18',
    listed: () => world.status.services.length > 0,
    alarms: () => world.status.service_counts.down,
  },
  {
    path: 'incidents', name: 'Incidents', list: incidentsPage, item: incidentPage, needs: 'operate',
    icon: 'M10 3l8 13.5H2zM10 8v4M10 14.2v.1',
    alarms: () => world.incidents.filter(i => i.state === 'open' && i.cause.kind !== 'operator').length,
  },
  {
    path: 'alerts', name: 'Alerts', list: alertsPage, needs: 'operate',
    icon: 'M3.5 14.5L5 12V8a5 5 0 0 1 10 0v4l1.5 2.5zM8.5 17.5h3',
  },
  {
    path: 'drains', name: 'Drains', list: drainsPage, needs: 'operate', tone: 'drained',
    icon: `${circle}M8 7.5v5M12 7.5v5`,
    alarms: () => world.status.overrides.length + world.status.left.length,
  },
  {
    path: 'weak-points', name: 'Weak points', list: weakPointsPage, needs: 'operate',
    icon: 'M10 2.5l6.5 2.5v5c0 4-3 6.5-6.5 7.5C6.5 16.5 3.5 14 3.5 10V5zM10.5 6L8.5 10h3l-2 4',
  },
  {
    path: 'nodes', name: 'Nodes', list: nodesPage, needs: 'operate',
    icon: 'M3 3.5h14v5H3zM3 11.5h14v5H3zM6 6h.1M6 14h.1',
    alarms: () => world.status.members.filter(m => m.state === 'dead' || m.state === 'suspect').length,
  },
  {
    path: 'tokens', name: 'Tokens', list: tokensPage, needs: 'edit',
    icon: 'M6.5 10a3.5 3.5 0 1 0 0 7a3.5 3.5 0 1 0 0-7M9 11l8-8M14 6l2.5 2.5',
  },
]
