// The parts that pages are made of. ui.css has their styles.

import { h } from './dom.js'
import { label, number, symbols } from './format.js'
import { hrefWith, route, setQuery } from './route.js'

// card returns a box with a heading. head is the title, or {title, note, actions}.
export function card(head, ...children) {
  const { title, note, actions } = typeof head === 'string' ? { title: head } : head
  return h('section', { class: 'card', 'data-key': title, 'aria-label': title },
    h('div', { class: 'card-head' }, h('h2', null, title), note && h('p', { class: 'note' }, note),
      actions && h('div', { class: 'actions' }, actions)),
    children)
}

// columns puts cards side by side, if there is room.
export const columns = (...cards) => h('div', { class: 'columns' }, cards)

// badge returns a coloured label. tone is good, warn, bad, drained, info or quiet.
export const badge = (tone, text) => h('span', { class: `badge ${tone}` }, text)

export const tones = { up: 'good', 'at-risk': 'warn', lossy: 'warn', down: 'bad', failing: 'bad', drained: 'drained' }

// verdict returns the badge of a verdict.
export const verdict = (state, text = label(state)) =>
  badge(tones[state] ?? 'quiet', `${symbols[state] ?? '○'} ${text}`)

// notice returns a coloured paragraph. tone is good, warn, bad or info.
export const notice = (tone, ...children) => h('div', { class: `notice ${tone}` }, children)

// empty says that a list has nothing, and what to do about it.
export const empty = (...children) => h('p', { class: 'empty' }, children)

export const quiet = (...children) => h('span', { class: 'quiet' }, children)

// below returns a small second line, for a cell.
export const below = (...children) => h('div', { class: 'below' }, children)

// joined puts commas between elements. It shows the first ones, and counts the others.
export const joined = (list, most = Infinity, total = list.length) => [
  list.slice(0, most).map((item, i) => [i > 0 && ', ', item]),
  total > Math.min(most, list.length) && ` and ${number(total - Math.min(most, list.length))} more`,
]

// facts returns a list of [name, value], without those whose value is empty.
export const facts = pairs => h('dl', { class: 'facts' }, pairs.filter(([, value]) => value)
  .map(([name, value]) => h('div', { 'data-key': name }, h('dt', null, name), h('dd', null, value))))

// figures returns a row of large numbers: {name, value, note, tone, href}.
export const figures = list => h('div', { class: 'figures' }, list.filter(Boolean).map(f =>
  h(f.href ? 'a' : 'div', { class: 'figure', href: f.href, 'data-key': f.name },
    h('span', null, f.name), h('b', null, f.value), h('span', { class: `note ${f.tone ?? ''}` }, f.note))))

// loaded draws the data of a reply of load, or says that it is on its way or has failed.
export function loaded(reply, draw) {
  if (!reply) return empty('Loading…')
  return reply.ok ? draw(reply.data) : notice('bad', reply.error)
}

// table returns a table, which becomes a list on a phone. The first cell is the heading of its row.
//
//   columns   {head, cell: item => children, class}; false is left out. The classes are number, nowrap, mono, wide
//             (a line of its own on a phone), plain (no label on a phone) and buttons.
//   key       item => what identifies its row
export function table({ caption, items, key, columns, none = /** @type {string | any[]} */ ('None.') }) {
  if (!items.length) return empty(none)
  const shown = columns.filter(Boolean)
  const head = c => h('th', { scope: 'col', class: c.class }, h('span', null, c.head))
  const cell = (c, i, item) =>
    h(i ? 'td' : 'th', { scope: !i && 'row', class: c.class, 'data-label': c.head, 'data-key': c.head }, c.cell(item))
  return h('table', { 'aria-label': caption, 'data-key': caption },
    h('thead', null, h('tr', null, shown.map(head))),
    h('tbody', null, items.map(item => h('tr', { 'data-key': key(item) }, shown.map((c, i) => cell(c, i, item))))))
}

export const pageSize = 50

// paging returns the parameters match, offset and limit of the present address, for a request.
export function paging() {
  const { match = '', offset } = route().query
  return { match: match.trim(), offset: Math.max(0, parseInt(offset) || 0), limit: pageSize }
}

// pager returns the links to the neighbouring pages of a list with a number of items.
export function pager(total) {
  const { offset } = paging()
  if (total <= pageSize && !offset) return null
  const step = (text, to, exists) => exists
    ? h('a', { class: 'button', 'data-key': text, href: hrefWith({ offset: to || '' }) }, text)
    : h('button', { type: 'button', disabled: true }, text)
  const last = Math.min(offset + pageSize, total)
  return h('div', { class: 'pager' },
    offset < total && quiet(`${number(offset + 1)} to ${number(last)} of ${number(total)}`),
    step('Previous', Math.max(0, Math.min(offset, total) - pageSize), offset > 0),
    step('Next', last, last < total))
}

let typing // timer that waits for a pause in typing

// search returns a field that sets the parameter match of the address.
export function search(words) {
  const oninput = ({ target }) => {
    clearTimeout(typing)
    typing = setTimeout(() => target.isConnected && setQuery({ match: target.value, offset: '' }), 200)
  }
  const { match: value } = route().query
  return input('match', { type: 'search', value, placeholder: words, 'aria-label': words, oninput })
}

// tabs returns links that set a parameter of the address. choices are [value, text]; the value '' is the default.
export function tabs(parameter, choices, chosen = route().query[parameter] ?? '') {
  return h('div', { class: 'tabs' }, choices.map(([value, text]) =>
    h('a', { href: hrefWith({ [parameter]: value, offset: '' }), 'aria-current': value === chosen && 'true' }, text)))
}

// button returns a button. Its classes are main, danger and small.
export const button = (text, onclick, attributes) => h('button', { type: 'button', onclick, ...attributes }, text)

export const input = (name, attributes) =>
  h('input', { name, type: 'text', autocomplete: 'off', autocapitalize: 'off', spellcheck: 'false', ...attributes })

// select returns a menu. choices are texts or [value, text]; value is the one that is chosen at first.
export function select(name, choices, { value: chosen, ...attributes } = /** @type {Record<string, any>} */ ({})) {
  const option = (value, text) => h('option', { value, selected: value === chosen }, text)
  return h('select', { name, ...attributes }, choices.map(c => (Array.isArray(c) ? option(c[0], c[1]) : option(c, c))))
}

// field returns a control with its label above, and a hint below.
export const field = (words, control, hint) => h('label', { class: 'field', 'data-key': words },
  h('span', null, words), control, hint && h('small', null, hint))

export const checkbox = (name, words, attributes) =>
  h('label', { class: 'check', 'data-key': name }, h('input', { name, type: 'checkbox', ...attributes }), words)

// valuesOf returns the entries of a form by name. A checkbox is there only if it is checked.
export const valuesOf = form => Object.fromEntries(new FormData(form))

// queryForm returns a row of fields, and a button that puts their values into the address.
export function queryForm(submit, ...fields) {
  const onsubmit = event => {
    event.preventDefault()
    setQuery(valuesOf(event.target))
  }
  return h('form', { class: 'row', onsubmit }, fields, h('button', { type: 'submit' }, submit))
}
