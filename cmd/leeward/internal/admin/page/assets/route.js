// The addresses of pages, such as #/zones/example.com?match=www. They follow the #, so the console also works behind a
// proxy that serves it below a path.

import { dotted, h } from './dom.js'
import { withoutDot } from './format.js'
import { redraw, world } from './world.js'

// queryOf encodes parameters, with the question mark. It leaves out empty ones, and repeats those that are lists.
export function queryOf(parameters = {}) {
  const pairs = Object.entries(parameters).flatMap(([key, value]) => [value].flat().map(one => [key, one]))
  const text = new URLSearchParams(pairs.filter(([, value]) => value || value === 0)).toString()
  return text && `?${text}`
}

// href returns the address of a section, or of one of its items: href('zones', 'example.com.', {match: 'www'}).
export const href = (section, item = '', query = {}) =>
  `#/${section}${item && `/${encodeURIComponent(withoutDot(item))}`}${queryOf(query)}`

// known returns a name as its owner knows it.
const known = name => world.status.names.names.find(n => n.name === name)?.known_as ?? withoutDot(name)

// link returns a link to an item: link('zones', 'example.com.').
export const link = (section, item, text = (section === 'names' ? known : withoutDot)(item)) =>
  h('a', { class: section === 'names' && 'name', href: href(section, item) }, dotted(text))

// route returns the parts of the present address.
export function route() {
  const [, section = '', item = '', query = ''] = /^#\/([^/?]*)\/?([^?]*)\??(.*)$/.exec(location.hash) ?? []
  return { section, item: decode(item), query: Object.fromEntries(new URLSearchParams(query)) }
}

function decode(text) {
  try {
    return decodeURIComponent(text)
  } catch {
    return text // a mistyped address names something that does not exist
  }
}

// hrefWith returns the present address with other parameters.
export function hrefWith(parameters) {
  const { section, item, query } = route()
  return href(section, item, { ...query, ...parameters })
}

// setQuery changes parameters of the present address, without a new step for the back button.
export function setQuery(parameters) {
  history.replaceState(history.state, '', hrefWith(parameters))
  redraw()
}

// The pages for anchors such as #uplinks, which bookmarks have.
const anchors = new Map(Object.entries({
  content: '', problems: '', world: '', names: 'names', incidents: 'incidents', overrides: 'drains',
  upstreams: 'colos', uplinks: 'colos', rates: 'nodes', nodes: 'nodes', zones: 'zones',
}))

// followAnchor replaces an anchor by the address of its page. Any other anchor is the ID of an incident, as in the
// links of notifications.
export function followAnchor() {
  const anchor = decode(location.hash.slice(1))
  if (!anchor || anchor.startsWith('/')) return
  const section = anchors.get(anchor.replace(/-h$/, ''))
  history.replaceState(null, '', section === undefined ? href('incidents', anchor) : href(section))
}
