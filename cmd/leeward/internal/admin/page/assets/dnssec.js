// The DNSSEC state of a zone, its DS records, and the switch.

import { h } from './dom.js'
import { send, zonePath } from './change.js'
import { openDialog } from './dialog.js'
import { time } from './times.js'
import { badge, button, card, checkbox, facts, loaded, notice } from './ui.js'
import { load, may, redraw } from './world.js'

let leaving = '' // the zone whose signing is being turned off: the node would refuse to list its keys

export function dnssecCard({ origin, dnssec, hasFile }) {
  if (!dnssec) leaving = ''
  const actions = may('edit') && !hasFile &&
    (dnssec ? button('Turn off', () => openOff(origin)) : button('Turn on', () => openOn(origin), { class: 'main' }))
  const keys = dnssec && leaving !== origin && load(`${zonePath(origin)}/cryptokeys`)
  return card({ title: 'DNSSEC', actions },
    !dnssec ? h('p', null, 'The zone is not signed. With signatures, resolvers can tell its answers from forged ones.')
      : loaded(keys, list => (list.length ? loaded(load(`v1/dnssec/${encodeURIComponent(origin)}`), signing)
        : h('p', null, 'The zone comes with its signatures. Ask its signer for the DS record.'))),
    hasFile && h('p', { class: 'note' }, 'For a zone from a file or another server, ', h('code', null, 'zones.signing'),
      ' in the configuration turns signing on and off.'))
}

const signing = ({ problem, flaws, stage, keys, valid_until: until }) => [
  problem && notice('bad', `✕ ${problem}`),
  flaws?.map(flaw => notice('warn', `▲ ${flaw.text}`)),
  facts([
    ['State', problem ? badge('bad', '✕ not answered') : badge('good', '● signed')],
    ['Change of keys', stage !== 'stable' && stage],
    ['Signatures', until && ['valid until ', time(until), ' or later, and renewed automatically']],
  ]),
  keys.filter(key => key.parent).map(parentRecord),
]

// parentRecord shows a DS whole and by field, because registrars ask for it in either way.
function parentRecord({ ds, dnskey, algorithm: name }) {
  const [tag, algorithm, digestType, digest] = ds.split(/\s+/).slice(-4)
  return h('div', { class: 'stack ds', 'data-key': tag },
    h('h3', null, 'DS record for the parent zone'),
    h('p', { class: 'note' }, 'Enter it at your registrar. Resolvers check the signatures only after that.'),
    facts([
      ['DS record', copyable('DS record', ds.replace(/\s+/g, ' '))],
      ['Key tag', h('code', null, tag)],
      ['Algorithm', [h('code', null, algorithm), ` (${name})`]],
      ['Digest type', [h('code', null, digestType), digestType === '2' && ' (SHA-256)']],
      ['Digest', copyable('digest', digest)],
      ['DNSKEY record', copyable('DNSKEY record', dnskey.replace(/\s+/g, ' '))],
    ]))
}

let copied = ''

export function copyable(words, text) {
  const copy = async ({ target }) => {
    getSelection().selectAllChildren(target.previousSibling) // if the browser refuses, the user can still copy this
    copied = await navigator.clipboard?.writeText(text).then(() => text, () => '')
    redraw()
  }
  const verb = copied === text ? 'Copied' : 'Copy'
  return h('div', { class: 'copyable' }, h('code', null, text),
    button(verb, copy, { class: 'small', 'aria-label': `${verb} ${words}` }))
}

async function turn(origin, dnssec) {
  leaving = dnssec ? '' : origin
  const { error } = await send('PUT', zonePath(origin), { dnssec })
  if (error) leaving = ''
  return error
}

const openOn = origin => openDialog({
  title: 'Turn DNSSEC on',
  submit: 'Turn on',
  body: () => h('p', null, 'All nodes sign the zone from now on. You then get a DS record to enter at your registrar.'),
  onSubmit: () => turn(origin, true),
})

const openOff = origin => openDialog({
  title: 'Turn DNSSEC off',
  submit: 'Turn off',
  danger: true,
  body: () => [
    notice('bad', h('b', null, 'Remove the DS record at your registrar first. '),
      'While resolvers have it, they reject all unsigned answers, and the whole domain is unreachable.'),
    h('p', null, 'After removing it, wait for its TTL, which is often one or two days.'),
    checkbox('gone', 'The parent zone has no DS record, and its TTL has passed'),
  ],
  onSubmit: values => ('gone' in values ? turn(origin, false) : 'Confirm that the DS record is gone.'),
})
