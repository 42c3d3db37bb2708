// The nodes of the cluster, and the queries that this one gets.

import { lineChart } from './charts.js'
import { count, duration, rate } from './format.js'
import { coloLink } from './links.js'
import { time } from './times.js'
import { badge, below, card, facts, figures, quiet, table } from './ui.js'
import { world } from './world.js'

export function nodesPage() {
  const { status, rates } = world
  const { ready, reason } = status.readiness
  return {
    title: 'Nodes',
    about: status.members.length > 1 && `${count(status.members.length, 'node')} in the cluster.`,
    body: [
      status.members.length > 0 && card('Cluster', nodeTable(status.members)),
      rates && queriesCard(rates),
      card('This node', facts([
        ['Name', status.node],
        ['Colo', status.colo && coloLink(status.colo)],
        ['Ready', ready ? 'yes' : `no: ${reason}`],
        ['Version', status.version],
        ['Running since', time(status.started)],
      ])),
    ],
  }
}

const states = { alive: ['good', '● alive'], suspect: ['warn', '▲ suspect'], dead: ['bad', '✕ dead'] }

export function nodeTable(members) {
  const { status } = world
  const own = status.members.find(m => m.name === status.node)
  return table({
    caption: 'Nodes',
    items: members,
    key: m => m.name,
    columns: [
      { head: 'Node', cell: m => [m.name, below(m === own ? 'this node' : m.address)] },
      { head: 'State', class: 'plain', cell: m => badge(...states[m.state] ?? ['quiet', m.state]) },
      status.colos.length > 0 && { head: 'Colo', class: 'links', cell: m => coloLink(m.colo) },
      status.network_digest && { head: 'Verdicts', cell: m => compareVerdicts(m, own, status) },
      { head: 'Version', cell: m => m.version },
      { head: 'Last heard', class: 'number', cell: m => m !== own && m.heartbeat_age },
      { head: 'Clock off by', class: 'number', cell: m => m !== own && m.clock_skew },
    ],
  })
}

// compareVerdicts compares a member with this node:
//
//   it has not reported yet               not heard
//   its network configuration differs     other configuration
//   it has the same verdicts              same
//   it has other verdicts                 different, and for how long
function compareVerdicts(m, own, status) {
  const network = own?.network_digest || status.network_digest
  const verdicts = own?.verdict_digest || status.verdict_digest
  if (!m.network_digest) return quiet('not heard')
  if (m.network_digest !== network) return badge('warn', '▲ other configuration')
  if (m.verdict_digest === verdicts) return 'same'
  return badge('warn', `▲ different${m.differs && m.differs !== '0.0s' ? ` for ${m.differs}` : ''}`)
}

function queriesCard({ node, queries, steered, dropped, rcodes, history, every_seconds: every }) {
  const age = i => `${duration(1000 * every * (history.length - i))} ago`
  const lines = [{ name: 'queries', values: history }]
  const responses = Object.entries(rcodes).sort((a, b) => b[1] - a[1])
  return card({ title: 'Queries per second', note: `on ${node}` },
    figures([['All', queries], ['Peak', Math.max(0, ...history)], ['Steered', steered], ['Dropped', dropped],
      ...responses].map(([name, value]) => ({ name, value: rate(value) }))),
    lineChart({ caption: 'Queries per second', lines, format: rate, timeOf: age }))
}
