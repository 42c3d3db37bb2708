// The dialogs that add, change and delete one record. A record is {name, type, ttl, data, isDisabled}.

import { h } from './dom.js'
import { openChange, rrsetAt } from './change.js'
import { withoutDot } from './format.js'
import { dataOf, fieldsOf, ownerOf, refuse, relative, textsOf, ttlOf, ttlText, types } from './rdata.js'
import { steeredBy } from './steer.js'
import { field, input, select } from './ui.js'

const defaultTTL = 3600

// bound returns the attributes of a control that shows and sets a property of an object.
export const bound = (object, key) => ({ value: object[key], oninput: ({ target }) => (object[key] = target.value) })

export const nameField = (zone, attributes) => field('Name', input('name', { placeholder: 'www', ...attributes }),
  `Use @ for ${withoutDot(zone)} itself.`)

// without returns the RRset of a record as it would be without the record.
async function without(read, record) {
  const set = await rrsetAt(read, record)
  const list = record.isDisabled ? 'disabled' : 'records'
  if (!set[list].includes(record.data)) refuse('Someone else has changed or deleted this record. Close this dialog.')
  return { ...set, [list]: set[list].filter(data => data !== record.data) }
}

// openRecord changes a record, or adds one.
export function openRecord(zone, old) {
  const first = old
    ? { name: relative(old.name, zone), type: old.type, ttl: ttlText(old.ttl) }
    : { name: '', type: 'A', ttl: '' }
  const form = { ...first }
  const firstTexts = old ? textsOf(old.type, old.data) : []

  // Texts are kept by the label of their field, so a target stays when the user changes CNAME to ALIAS.
  const texts = Object.fromEntries(firstTexts.map((text, i) => [fieldsOf(old.type)[i].label, text]))
  const textOf = ({ label, value = '' }) => (texts[label] ??= value)

  const plan = async read => {
    const given = fieldsOf(form.type).map(textOf)
    const isUntouched = form.type === old?.type && given.every((text, i) => text === firstTexts[i])
    const data = isUntouched ? old.data : dataOf(form.type, given, zone)
    if (data === null) return null

    const key = { name: ownerOf(form.name, zone), type: form.type }
    const rest = old && await without(read, old)
    const stays = key.name === old?.name && key.type === old.type
    const set = stays ? rest : await rrsetAt(read, key)
    if (set.records.includes(data)) refuse('This record exists already.')

    const ttl = form.ttl.trim() && form.ttl !== first.ttl ? ttlOf(form.ttl) : set.ttl ?? rest?.ttl ?? defaultTTL
    return [...rest && !stays ? [rest] : [], { ...key, ttl, records: [...set.records, data] }]
  }

  const dataField = (one, i) => {
    const attributes = { ...bound(texts, one.label), placeholder: one.example, autofocus: Boolean(old) && i === 0 }
    const control = one.long ? textArea(one.label, textOf(one), attributes)
      : input(one.label, { ...attributes, value: textOf(one) })
    return h('div', { class: one.short ? 'short' : 'long', 'data-key': one.label }, field(one.label, control))
  }

  const choices = [...new Set([...types, first.type])]
  const body = () => [
    h('div', { class: 'inputs' },
      h('div', { class: 'short' }, field('Type', select('type', choices, bound(form, 'type')))),
      h('div', { class: 'long' }, nameField(zone, bound(form, 'name'))),
      h('div', { class: 'short' },
        field('TTL', input('ttl', { ...bound(form, 'ttl'), placeholder: 'auto' }), '300, 5m, 1h'))),
    h('div', { class: 'inputs' }, fieldsOf(form.type).map(dataField)),
  ]

  const state = () => [form, fieldsOf(form.type).map(textOf)]
  openChange({ zone, title: old ? 'Edit record' : 'Add record', submit: 'Save', state, plan, body })
}

// textArea returns a field for a long text, which has the given one until the user types.
export const textArea = (name, text, attributes) =>
  h('textarea', { name, rows: 3, spellcheck: 'false', autocapitalize: 'off', ...attributes, value: null }, text)

export function openEnableRecord(zone, record) {
  const plan = async read => {
    const set = await without(read, record)
    return [{ ...set, records: [...set.records, record.data] }]
  }
  openChange({ zone, title: 'Enable record', submit: 'Enable', plan, body: () => null })
}

export const openDeleteRecord = (zone, record) => openChange({
  zone,
  title: steeredBy(record) ? 'Delete policy' : 'Delete record',
  submit: 'Delete',
  danger: true,
  plan: async read => [await without(read, record)],
  body: () => steeredBy(record) && h('p', null, 'The addresses stay, but this policy no longer steers them.'),
})
