// The map: land, upstreams, flows of clients, cuts, and colos on top; below it the flows in words. It is drawn in
// pixels, so that text has the same size on a phone.

import { h, s, $ } from './dom.js'
import { coloState } from './colos.js'
import { cuts, hasMoved } from './cuts.js'
import { clients, measure, percent, label } from './format.js'
import { projector, lines, arc, parallel, spanningTree, spread, labeller } from './geometry.js'
import { path } from './land.js'
import { coloLink } from './links.js'
import { href, queryOf } from './route.js'
import { time } from './times.js'
import { card, checkbox, table, tones } from './ui.js'
import { load, redraw, world } from './world.js'

const shown = { before: true, upstreams: true, tables: false }

// mapCard shows where the clients of an RRset {name, type} are sent. Without one, it shows those of a name with
// addresses in every colo.
export function mapCard(rrset) {
  const { flows, before } = load(`v1/flows${queryOf(rrset)}`)?.data ?? {}
  const toggle = (name, words) => checkbox(name, words, { checked: shown[name], onchange: show(name, 'checked') })

  // The node also compares with the last change, which may be the end of an outage. That is no reason for alarm.
  const inTrouble = world.status.colos.some(c => !['up', 'stale'].includes(coloState(c))) ||
    world.incidents.some(i => i.state === 'open' && i.cause.kind !== 'clients')
  const compare = Boolean(before) && inTrouble

  const actions = [compare && toggle('before', 'Earlier flows'), toggle('upstreams', 'Upstreams')]
  return card({ title: 'Map', actions },
    h('div', { id: 'map', class: 'map' }, drawMap(flows?.flows ?? [], compare)),
    legend(compare),
    flows && flowsInWords(flows, before, compare),
    h('p', { class: 'below' }, 'Map: Natural Earth, GeoNames. IP Geolocation by ',
      h('a', { href: 'https://db-ip.com', rel: 'noreferrer' }, 'DB-IP'), '.'))
}

const show = (name, property) => ({ target }) => {
  shown[name] = target[property]
  redraw()
}

function drawMap(flows, compare) {
  if (!$('map')) return redraw() // its width is known once it is in the page
  const { colos } = world.status
  const map = projector(Math.max(260, Math.floor($('map').clientWidth)))
  const markers = spread(colos.map(c => map.point(c.location)), map.width < 500 ? 11 : 15)
  const canvas = { ...map, points: new Map(colos.map((c, i) => [c.name, markers[i]])), place: labeller(map, markers) }

  const [top, lost] = [coloLayer(canvas), cutLayer(canvas)] // they get their labels first
  return s('svg', { viewBox: `0 0 ${map.width} ${map.height}`, role: 'group', 'aria-label': 'World map of the colos' },
    s('path', { class: 'land', d: path, transform: `scale(${map.scale})` }),
    flowLayer(canvas, flows, compare), shown.upstreams && upstreamLayer(canvas), lost, top)
}

const ruler = document.createElement('canvas').getContext('2d')

// text returns a label beside one of some points, or null if there is no room.
function text(canvas, points, words) {
  const size = canvas.width < 500 ? 11 : 13
  ruler.font = `600 ${size}px system-ui, sans-serif`
  const [width, height] = [ruler.measureText(words).width + 6, size * 1.3]
  const at = canvas.place(points, { width, height })
  return at && [
    s('rect', { x: at.x - width / 2, y: at.y - height / 2, width, height, rx: 3 }), // hides the lines behind the text
    s('text', { x: at.x, y: at.y, 'font-size': size }, words),
  ]
}

// upstreamLayer connects the colos that share an upstream.
function upstreamLayer(canvas) {
  const { upstreams, colos } = world.status
  const crowded = canvas.width <= 500 || upstreams.length > 5
  const length = ([a, b]) => Math.hypot(b.x - a.x, b.y - a.y)
  const along = ([a, b]) => [0.5, 0.35, 0.65].map(t => ({ x: a.x + t * (b.x - a.x), y: a.y + t * (b.y - a.y) }))

  const draw = ({ name, verdict }, i) => {
    const members = colos.filter(c => c.uplinks.some(u => u.upstreams.includes(name))).map(c => c.name)
    /** @type {[any, any][]} */
    const all = spanningTree(members, canvas.points)
      .flatMap(([a, b]) => lines(canvas.points.get(a), canvas.points.get(b), canvas.width))
    const room = all.filter(line => length(line) > 60).sort((a, b) => length(b) - length(a)).flatMap(along)
    const calm = verdict !== 'failing' && verdict !== 'drained'
    const title = `upstream ${name}: ${label(verdict)}`
    return s('a', { class: `upstream upstream-${verdict}`, 'data-key': name, href: href('upstreams', name) },
      s('title', null, title),
      all.map(line => s('path', { d: parallel(line, i - (upstreams.length - 1) / 2) })),
      !(calm && crowded) && text(canvas, room, verdict === 'drained' ? `${name} drained` : name))
  }
  return s('g', { class: `upstream-layer${crowded ? ' crowded' : ''}` }, upstreams.map(draw))
}

// flowLayer draws where clients are sent. Moved clients stand out; a dashed line shows where they were sent before.
function flowLayer(canvas, flows, compare) {
  const { key, whole } = measureOf(flows)
  const draw = flow => {
    const from = canvas.point(flow.location)
    const width = Math.max(0.7, Math.sqrt(flow[key]) * canvas.width * 0.012)
    const moved = compare && isMoved(flow)
    const earlier = moved ? `${flow.before.text} before, ` : ''
    const near = flow.cities && ` near ${flow.cities}`
    const title = `${percent(flow[key])} of ${whole}${near}: ${earlier}${flow.now.text} now`
    const arcs = (end, kind) => end.colos.filter(c => canvas.points.has(c))
      .flatMap(colo => lines(from, canvas.points.get(colo), canvas.width))
      .map(line => s('path', { class: `flow flow-${kind}`, d: arc(line, canvas.height),
        'stroke-width': kind === 'before' ? 1.2 : width.toFixed(1) }))
    return s('g', null, s('title', null, title),
      moved && shown.before && arcs(flow.before, 'before'), arcs(flow.now, moved ? 'moved' : 'now'),
      s('circle', { class: moved ? 'source-moved' : 'source', cx: from.x, cy: from.y, r: Math.max(1.2, width * 0.6) }))
  }
  return s('g', { class: 'flow-layer' }, flows.filter(flow => flow.location).map(draw))
}

const maxCuts = 20

const cutsOnMap = () => cuts().filter(c => c.clients.location).slice(0, maxCuts)

// cutLayer draws each network that is cut off, the path that it has lost, and where its clients are sent instead.
function cutLayer(canvas) {
  const draw = (cut, i, all) => {
    const { network, location } = cut.clients
    const from = canvas.point(location)
    const arcs = (colo, kind) => canvas.points.has(colo) && lines(from, canvas.points.get(colo), canvas.width)
      .map(line => s('path', { class: `flow flow-${kind}`, d: arc(line, canvas.height) }))
    const isFirst = all.findIndex(c => c.clients.network === network) === i
    const sent = hasMoved(cut) && cut.to

    return s('g', { class: 'cut', 'data-key': `${network} ${cut.uplink}` },
      s('title', null, `clients in ${network} cannot use ${cut.uplink}${sent ? `, and are sent to ${cut.to}` : ''}`),
      sent && arcs(cut.to_colo, 'detour'), arcs(cut.colo, 'lost'), ring(from.x, from.y, canvas.width < 500 ? 3 : 5),
      isFirst && text(canvas, [16, -16].map(dy => ({ x: from.x, y: from.y + dy })), network)) // off the lines
  }
  return s('g', { class: 'cut-layer' }, cutsOnMap().map(draw))
}

const ring = (cx, cy, r) => s('circle', { class: 'cut-clients', cx, cy, r })

// isMoved reports whether clients are sent to other colos than before.
const isMoved = flow => Boolean(flow.before) && destinationKey(flow.before) !== destinationKey(flow.now)

const destinationKey = end => end.colos.join('+') || end.words

function coloLayer(canvas) {
  const list = world.status.colos.map(c => ({ name: c.name, state: coloState(c), at: canvas.points.get(c.name) }))
  list.sort((a, b) => Number(a.state === 'up') - Number(b.state === 'up')) // those in trouble get their labels first
  const small = canvas.width < 500

  const draw = ({ name, state, at }) =>
    s('a', { class: `colo colo-${state} ${tones[state] ?? ''}`, 'data-key': name, href: href('colos', name) },
      s('title', null, `${name}: ${label(state)}`), marker(state, at.x, at.y, small ? 4.5 : 6),
      (state !== 'up' && !small && text(canvas, [at], `${name} ${label(state)}`)) || text(canvas, [at], name))
  return s('g', { class: 'colo-layer' }, list.map(draw))
}

// marker draws a shape for each verdict, so that they can be told apart without colour.
function marker(verdict, x, y, r) {
  const at = (dx, dy) => `${(x + dx * r).toFixed(1)} ${(y + dy * r).toFixed(1)}`
  switch (verdict) {
    case 'down':
      return s('path', { class: 'shape', d: `M${at(-1, -1)}L${at(1, 1)}M${at(-1, 1)}L${at(1, -1)}` })
    case 'at-risk':
      return s('path', { class: 'shape', d: `M${at(0, -1.2)}L${at(1.15, 0.9)}L${at(-1.15, 0.9)}z` })
    case 'drained':
      return s('path', { class: 'shape', d: `M${at(0, -1.2)}L${at(1.2, 0)}L${at(0, 1.2)}L${at(-1.2, 0)}z` })
    default:
      return s('circle', { class: 'shape', cx: x.toFixed(1), cy: y.toFixed(1), r })
  }
}

function legend(compare) {
  const item = (words, width, shape) =>
    h('li', null, s('svg', { width, height: 16, 'aria-hidden': 'true' }, shape), words)
  const colo = (state, words = state) =>
    item(words, 14, s('g', { class: `colo colo-${state} ${tones[state] ?? ''}` }, marker(state, 7, 8, 5)))
  const line = (kind, words) =>
    item(words, 24, s('g', { class: kind, 'stroke-width': 2.5 }, s('path', { d: 'M1 8L23 8' })))

  return h('ul', { class: 'legend', 'aria-label': 'Legend of the map' },
    colo('up'), colo('at-risk', 'at risk'), colo('down'), colo('drained'), colo('unknown', 'unknown or stale'),
    line('flow flow-now', 'clients'),
    compare && [line('flow flow-moved', 'moved clients'), line('flow flow-before', 'before they moved')],
    cutsOnMap().length > 0 && [item('clients that are cut off', 14, ring(7, 8, 4.5)),
      line('flow flow-lost', 'lost path'), cutsOnMap().some(hasMoved) && line('flow flow-detour', 'detour')],
    line('upstream', 'shared upstream'), compare && line('upstream upstream-failing', 'upstream down or at risk'))
}

const measureOf = flows => measure(flows.some(f => f.demand_share > 0))

function flowsInWords(flows, before, compare) {
  const { key, whole } = measureOf(flows.flows)
  const name = flows.name.replace(/\. (\w+)$/, ' ($1)') || 'a name with addresses in every colo'
  const earlier = () => // an element can be in only one place
    [`before the ${before.incident ? 'incident' : 'last change'} (until `, time(before.at), ')']
  const words = compare
    ? [`For ${name}, ${clients(flows[`moved_${key}`], whole)} are sent to other colos than `, earlier(), '.']
    : `The lines show the clients of ${name}.`

  const tables = () => [
    before && h('p', { class: 'below' }, '"Before" means ', earlier(), '.'),
    table({
      caption: 'Clients by colo',
      items: flows.colos.filter(c => c[`now_${key}`] || c[`before_${key}`]),
      key: c => c.name,
      columns: [
        { head: 'Colo', cell: c => coloLink(c.name) },
        { head: `Share of ${whole}`, class: 'number', cell: c => percent(c[`now_${key}`]) },
        before && { head: 'Before', class: 'number', cell: c => percent(c[`before_${key}`]) },
      ],
    }),
    table({
      caption: 'Clients by region',
      items: flows.flows.slice(0, 100),
      key: f => `${f.region} ${f.now.words} ${f.before?.words}`,
      columns: [
        { head: 'Region', cell: f => f.cities || f.region },
        { head: `Share of ${whole}`, class: 'number', cell: f => percent(f[key]) },
        { head: 'Now', cell: f =>
          h('span', { class: compare && isMoved(f) && 'warning' }, f.now.text) },
        before && { head: 'Before', cell: f => f.before?.text },
      ],
    }),
  ]
  return [
    h('p', { id: 'flows' }, words),
    h('details', { ontoggle: show('tables', 'open'), open: shown.tables },
      h('summary', null, 'Clients by colo and by region'), h('div', { class: 'stack' }, shown.tables && tables())),
  ]
}
