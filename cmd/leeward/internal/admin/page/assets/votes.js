// The columns that tables of uplinks and of checked addresses share: a verdict, and the votes behind it.

import { h } from './dom.js'
import { label, percent, shownVerdict, symbols } from './format.js'
import { linked, nodeLink } from './links.js'
import { route, setQuery } from './route.js'
import { when } from './times.js'
import { below, checkbox, search, tones, verdict } from './ui.js'
import { redraw } from './world.js'

export const sinceColumn = { head: 'Since', class: 'nowrap', cell: ({ since }) => when(since) }

// verdictOf shows a verdict. The API calls an upstream failing if it is down or at risk.
export const verdictOf = u =>
  [verdict(u.verdict !== 'failing' ? shownVerdict(u) : u.evidence?.lossy ? 'at-risk' : 'down'), remarks(u)]

export const verdictColumns = [
  { head: 'Verdict', class: 'plain', cell: verdictOf },
  { head: 'Reason', class: 'wide plain', cell: u => linked(u.reason) },
  sinceColumn,
]

function remarks(u) {
  const list = [
    u.stale && u.verdict !== 'up' && 'stale',
    u.measured && u.measured !== u.verdict && `measured ${label(u.measured)}`,
    u.slow && (u.probe_time ? `slow: pages take ${u.probe_time}` : 'slow'),
    u.lossy && !u.slow && `lossy: ${percent(u.failing)} fail`,
    u.families && `IPv4 ${label(u.families.ipv4)}, IPv6 ${label(u.families.ipv6)}`,
    u.ramp && `${u.ramp.back} % of clients back`,
  ].filter(Boolean)
  return list.length > 0 && below(list.join(', '))
}

const opened = new Set() // rows whose votes are shown; votes of the others are not drawn

// votesColumn counts the votes of a row, and lists them on request.
export const votesColumn = {
  head: 'Votes',
  class: 'plain',
  cell({ name, votes }) {
    const fresh = votes.filter(v => v.fresh)
    const ontoggle = ({ target }) => {
      if (target.open) opened.add(name)
      else opened.delete(name)
      redraw()
    }
    return h('details', { ontoggle, open: opened.has(name) },
      h('summary', null, `${fresh.filter(v => v.up).length} of ${fresh.length} vote up`),
      opened.has(name) && h('ul', { class: 'votes' }, votes.map(vote)))
  },
}

export function vote(v) {
  const remarks = [v.address, `${v.age} ago`, !v.fresh && 'stale', v.blind && 'blind'].filter(Boolean)
  return h('li', { class: v.fresh ? tones[v.state] : 'quiet' }, h('b', null, symbols[v.state]),
    h('div', null, nodeLink(v.observer), ` reports ${v.state}${v.detail && `: ${v.detail}`}`,
      below(remarks.join(', '))))
}

// filters returns the controls that filtered obeys.
export const filters = words => [
  checkbox('bad', 'Hide those that are up', {
    checked: Boolean(route().query.bad),
    onchange: ({ target }) => setQuery({ bad: target.checked && '1', offset: '' }),
  }),
  search(words),
]

const order = ['down', 'at-risk', 'drained', 'unknown', 'up']

// filtered returns the rows that the address asks for, the worst first.
export function filtered(rows) {
  const { match = '', bad } = route().query
  const matches = u => `${u.name} ${u.reason} ${u.verdict}`.toLowerCase().includes(match.trim().toLowerCase())
  return rows.filter(u => matches(u) && !(bad && shownVerdict(u) === 'up'))
    .sort((a, b) => order.indexOf(a.verdict) - order.indexOf(b.verdict))
}
