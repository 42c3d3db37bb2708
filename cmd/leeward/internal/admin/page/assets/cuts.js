// What clients report: networks that cannot use a healthy uplink, or that reach another colo faster.

import { h } from './dom.js'
import { count, number, percent } from './format.js'
import { coloLink } from './links.js'
import { when } from './times.js'
import { badge, below, card, quiet, table } from './ui.js'
import { world } from './world.js'

// cuts returns the cuts, the largest networks first.
export const cuts = () => world.status.beacon?.cuts ?? []

// hasMoved reports whether a cut changes answers.
export const hasMoved = cut => cut.state === 'moved' || cut.state === 'returning'

const states = {
  'moved': ['warn', '▲ moved'],
  'returning': ['info', 'returning'],
  'reported': ['bad', '✕ not moved', 'beacon.mode is report'],
  'over-limit': ['bad', '✕ not moved', 'over beacon.max_share'],
}

function stateCell({ state, except }) {
  const [tone, words, why] = state === 'moved' && except
    ? ['bad', '✕ partly moved', `not for ${except}: return=manual`]
    : states[state] ?? ['quiet', state]
  return [badge(tone, words), why && below(why)]
}

const unlisted = n => n > 0 && h('p', { class: 'below' }, `${number(n)} more: see the page of each colo.`)

const clientsColumn = { head: 'Clients', cell: ({ clients: c }) => [c.network, c.name && below(c.name)] }

// cutsCard lists the first cuts of all colos, or those of one.
export function cutsCard({ colo = '', most = Infinity }) {
  const all = cuts().filter(c => !colo || c.colo === colo)
  if (!all.length) return null

  const { cuts_total: total, subnets } = world.status.beacon
  const more = (colo ? all.length : total) - Math.min(most, all.length)
  return card({ title: 'Clients that are cut off', note: `${count(subnets, 'subnet')} reporting` },
    table({
      caption: 'Cuts',
      items: all.slice(0, most),
      key: c => `${c.clients.network} ${c.uplink}`,
      columns: [
        clientsColumn,
        { head: 'State', class: 'plain', cell: stateCell },
        { head: 'Cannot use', cell: c => coloLink(c.uplink) },
        { head: 'Sent to', cell: c => (hasMoved(c) && c.to ? coloLink(c.to) : quiet('–')) },
        { head: 'Since', class: 'nowrap', cell: c => when(c.since) },
        { head: 'Evidence', class: 'wide', cell: c => c.reason },
        { head: 'Share of clients', class: 'number', cell: c => percent(c.share) },
      ],
    }),
    unlisted(more))
}

// overtakesCard lists the first overtakes of all colos, or those of one.
export function overtakesCard({ colo = '', most = Infinity }) {
  const concerned = o => !colo || o.nearest === colo || o.order[0].colo === colo
  const all = world.status.beacon?.overtakes.filter(concerned) ?? []
  if (!all.length) return null

  const more = (colo ? all.length : world.status.beacon.overtakes_total) - Math.min(most, all.length)
  return card('Clients with a faster colo',
    table({
      caption: 'Overtakes',
      items: all.slice(0, most),
      key: o => `${o.clients.network} ${o.nearest}`,
      columns: [
        clientsColumn,
        { head: 'State', class: 'plain', cell: o => badge('info', o.state) },
        { head: 'Nearest', cell: o => coloLink(o.nearest) },
        { head: 'Fastest', cell: o => coloLink(o.order[0].colo) },
        { head: 'Since', class: 'nowrap', cell: o => when(o.since) },
        { head: 'Round trips', class: 'wide', cell: o => o.order.map(r => `${r.colo} ${r.ms} ms`).join(', ') },
      ],
    }),
    unlisted(more))
}
