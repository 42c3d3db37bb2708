// The page of a steered name: its targets, where its clients go, their past, and the answer that a client would get.

import { h } from './dom.js'
import {
  bar, barKey, bucketTime, isEmpty, isYoung, lineChart, maxLines, milliseconds, shortestPeriod, uptime,
} from './charts.js'
import { drainOrEnd } from './drain.js'
import { levels } from './effect.js'
import { explainCard } from './explain.js'
import { duration, number, shownVerdict, withoutDot } from './format.js'
import { incidentsCard } from './incidents.js'
import { checkLink, coloLink, linked } from './links.js'
import { mapCard } from './map.js'
import { nameBadge } from './names.js'
import { link, queryOf, setQuery } from './route.js'
import { time } from './times.js'
import {
  badge, below, card, columns, figures, joined, loaded, notice, quiet, select, table, tabs, verdict,
} from './ui.js'
import { load, may, world } from './world.js'

export function namePage({ item, query }) {
  const reply = load(`v1/names/${encodeURIComponent(item)}`)
  if (!reply?.ok) return { title: item, body: loaded(reply) }

  const name = reply.data
  const health = { ...name.health, level: name.level }
  const days = { words: '30 days', history: historyOf(name, '30d') }
  const hours = { words: '24 hours', history: historyOf(name, '24h') }
  const span = query.span ?? (hours.history && isYoung([hours.history.series]) ? '1h' : '24h')
  const period = span === '1h' ? lastHour(name, { whole: query.span === '1h' }) : span === '30d' ? days : hours
  const type = query.type ?? (name.health.types[0] === 'AAAA' ? 'AAAA' : 'A')
  const onMap = may('operate') && name.targets.some(t => t.colo) && !name.health.by_host
  const wasHit = i => i.names?.some(rrset => rrset.startsWith(`${name.name} `))

  return {
    title: name.health.known_as ?? withoutDot(name.name),
    badges: nameBadge(health),
    about: ['Zone ', link('zones', name.zone)],
    actions: tabs('span', [['1h', '1 hour'], ['24h', '24 hours'], ['30d', '30 days']], period.history?.first ? '' : span),
    body: [
      consequence(health),
      card({ title: 'Targets', note: `with the answers of ${thisNode()} in the last ${period.words}` },
        h('div', null, name.policy_words, below(name.policy)), targetTable(name, period)),
      answersCard(name, period),
      keyFigures(name, hours, days),
      uptimeCard(period),
      probeCard(name, period, query.probe),
      columns(explainCard(name.name, type, query.client), onMap && mapCard({ name: name.name, type })),
      may('operate') && incidentsCard(world.incidents.filter(wasHit)),
    ],
  }
}

// historyOf returns the history of a name and its targets, or null if there is none yet.
function historyOf(name, span) {
  const { data } = load(`v1/history${queryOf({ name: name.name, span, targets: 'true' })}`) ?? {}
  if (!data?.names?.length) return null
  const [{ history: series, targets }] = data.names
  return { ...data, series, targets: new Map(targets.map(t => [t.target, { ...t.history, answers: t.answers }])) }
}

// lastHour returns the period of the last hour: all of it, or only the part that has data.
function lastHour(name, { whole }) {
  const history = historyOf(name, '1h')
  return whole || !history ? { words: '60 minutes', history } : shortestPeriod(history, [history.series])
}

const thisNode = () => world.status.node || 'this node'

const total = counts => counts.reduce((sum, n) => sum + n, 0)

// What clients get from a name without enough healthy targets.
const consequences = {
  empty: 'Clients get no address.',
  'failing-open': 'Clients are still sent to those that are down, because that is better than no answer.',
  fallback: 'Clients get the fallback of the policy.',
  drained: 'Clients are still sent to drained ones.',
  lossy: 'Clients are sent to ones that lose many connections.',
}

function consequence({ health, level, cause, healthy_colos: good }) {
  if (health === 'failing-open' && level !== 'down' && !good.length) {
    return notice(levels[level].tone, 'No target counts as up, but clients get one that may well work.')
  }
  const words = `${good.length ? 'Too few targets are' : 'No target is'} up${cause && `: ${cause}`}. `
  return consequences[health] && notice(levels[level].tone, h('b', null, words), consequences[health])
}

function keyFigures({ targets }, ...periods) {
  const up = targets.filter(t => t.state === 'well' || t.state === 'degraded').length
  const uptimeFigure = ({ words, history }) => {
    const name = `Uptime, ${words}`
    if (!history) return { name, value: '–' }
    const spent = seconds => duration(1000 * total(history.series.buckets.map(seconds)))
    const note = `${spent(b => b.down)} down in ${spent(b => b.well + b.degraded + b.down)}`
    return { name, value: uptime(history.series), note }
  }
  return figures([
    { name: 'Targets up', value: `${up} of ${targets.length}` },
    ...periods.map(uptimeFigure),
    { name: 'Probe time', value: milliseconds(periods[0].history?.series.probe_ms ?? null), note: 'mean of 24 hours' },
  ])
}

const uptimeCard = ({ words, history }) => history &&
  card('Uptime', h('div', { class: 'tall' }, bar(history, history.series), barKey(`${words} ago`)),
    history.limits?.map(sentence => notice('warn', sentence)))

const verdicts = { well: 'up', degraded: 'at-risk', 'no-data': 'unknown' }

const verdictOf = state => verdicts[state] ?? state

export const targetBadge = t => verdict(t.stale ? shownVerdict({ verdict: t.stale, stale: true }) : verdictOf(t.state))

const maxInOrder = 10 // of more targets, those in trouble come first

const isWell = target => Number(target.state === 'well')

function targetTable({ targets }, { words, history }) {
  const series = t => history?.targets.get(t.target)
  const state = t => [
    targetBadge(t),
    t.serving && [' ', badge('info', 'serving')],
    t.stale && t.stale !== 'up' && below('stale'),
    t.state === 'drained' && below(`measured ${verdictOf(t.measured)}`),
  ]
  const answers = t => series(t) && (series(t).answers ? number(total(series(t).answers)) : quiet('not counted'))
  return table({
    caption: 'Targets',
    items: targets.length > maxInOrder ? [...targets].sort((a, b) => isWell(a) - isWell(b)) : targets,
    key: t => `${t.target} ${t.check}`,
    columns: [
      { head: 'Target', cell: targetName },
      { head: 'State', class: 'plain', cell: state },
      { head: 'Answers', class: 'number', cell: answers },
      { head: 'Last failure', class: 'wide plain', cell: failure },
      { head: `Last ${words}`, class: 'history plain', cell: t => series(t) && bar(history, series(t)) },
      { head: 'Uptime', class: 'number', cell: t => series(t) && uptime(series(t)) },
      { head: 'Probe', class: 'number', cell: t => milliseconds(t.probe_ms) },
      may('operate') && { head: 'Drain', class: 'buttons', cell: t => drainOrEnd(t.target) },
    ],
  })
}

function targetName({ kind, label, addresses, colo, role }) {
  const others = addresses?.filter(address => address !== label) ?? []
  return [
    kind === 'uplink' ? coloLink(label) : checkLink(label),
    role && [' ', badge('quiet', role)],
    kind !== 'uplink' && colo && below('in ', coloLink(colo)),
    others.length > 0 && below(joined(others, 2)),
  ]
}

function failure({ cause, last_failure: last }) {
  const now = cause && h('b', null, linked(cause))
  if (!last) return now || quiet('no failure known')
  if (!last.end) return [now || linked(last.cause), below('since ', time(last.start))]

  const lasted = duration(Date.parse(last.end) - Date.parse(last.start))
  return [now && h('div', null, now), linked(last.cause), below(time(last.start), `, for ${lasted}`)]
}

// answersCard shows the targets with the most answers. Before the node has recorded, there is a gap.
function answersCard({ targets }, { words, history }) {
  const all = targets.map(t => ({ name: `${t.label} ${t.role}`, values: history?.targets.get(t.target)?.answers }))
  const counted = all.filter(t => t.values)
  const most = counted.toSorted((a, b) => total(b.values) - total(a.values)).slice(0, maxLines)
  const withGaps = (n, i) => (n === 0 && isEmpty(history.series.buckets[i]) ? null : n)
  const step = { 60: 'minute', 1800: 'half hour' }[history?.step_seconds] ?? 'day'
  const note = `per ${step}, from ${thisNode()} only. Resolvers reuse them for many visits.`

  return most.length > 0 && card({ title: 'Answers', note }, lineChart({
    caption: `Answers in the last ${words}`,
    lines: counted.filter(t => most.includes(t)).map(t => ({ ...t, values: t.values.map(withGaps) })),
    format: number,
    timeOf: i => bucketTime(history, i),
  }))
}

// probeCard shows the chosen target, or as many of the slowest as a chart can tell apart.
function probeCard({ targets }, { words, history }, chosen) {
  const measured = targets.map(t => ({ name: t.label, ...history?.targets.get(t.target) })).filter(t => t.probe_ms)
  if (!measured.length) return null

  const slowest = [...measured].sort((a, b) => b.probe_ms - a.probe_ms).slice(0, maxLines)
  const one = measured.find(t => t.name === chosen)
  const shown = one ? [one] : measured.filter(t => slowest.includes(t))
  const all = ['', measured.length > maxLines ? `The ${maxLines} slowest targets` : 'All targets']
  const onchange = ({ target }) => setQuery({ probe: target.value })
  const menu = select('probe', [all, ...measured.map(t => t.name)], { value: chosen, 'aria-label': 'Target', onchange })

  return card({ title: 'Probe time', note: `from ${thisNode()}`, actions: menu },
    lineChart({
      caption: `Probe time in the last ${words}`,
      lines: shown.map(t => ({ name: t.name, values: t.buckets.map(bucket => bucket.probe_ms) })),
      format: milliseconds,
      timeOf: i => bucketTime(history, i),
    }))
}
