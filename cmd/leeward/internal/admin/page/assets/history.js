// The history of a zone, and undoing one of its changes.

import { h } from './dom.js'
import { partPath, send } from './change.js'
import { openDialog } from './dialog.js'
import { count, number } from './format.js'
import { queryOf } from './route.js'
import { time } from './times.js'
import { below, button, card, loaded, notice, pager, paging, quiet, table } from './ui.js'
import { load, reload } from './world.js'

const ways = { api: 'console or API', update: 'dynamic update', file: 'zone file' }

export function historyCard({ origin, hasFile, isEditable }) {
  const { offset, limit } = paging()
  const reply = load(partPath(origin, 'history') + queryOf({ offset, limit }), { slot: `history ${origin}` })
  const action = change => !isEmpty(change) && button(change.via === 'file' && hasFile ? 'How to undo' : 'Undo',
    () => undo(origin, change.id), { class: 'small', 'aria-describedby': `change-${change.id}` })

  const changeTable = ({ changes, total }) => [
    table({
      caption: 'Changes',
      items: changes,
      key: c => c.id,
      none: 'No changes yet.',
      columns: [
        { head: 'When', class: 'nowrap', cell: c => [time(c.at), below(nameOf(c))] },
        { head: 'Who', class: 'who', cell: who },
        { head: 'Records', class: 'wide plain', cell: c => (isEmpty(c) ? quiet('too many to keep') : difference(c)) },
        isEditable && { head: 'Actions', class: 'buttons', cell: action },
      ],
    }),
    pager(total),
  ]
  const note = reply?.ok && `${count(reply.data.total, 'change')}, the newest first`
  return card({ title: 'Changes', note }, h('div', { class: 'history' }, loaded(reply, changeTable)))
}

const who = c => [h('bdi', null, c.by), below(ways[c.via]), c.source && below(`source ${c.source}`)]

const nameOf = ({ id }) => h('span', { id: `change-${id}` }, `change ${id}`)

const isEmpty = ({ removed, added }) => !removed.length && !added.length

function difference({ removed, added, more }) {
  const line = (tone, sign) => text => h('li', { class: tone }, h('span', null, sign), h('span', null, text))
  return [
    h('ul', { class: 'diff lines' }, removed.map(line('bad', '−')), added.map(line('good', '+'))),
    more > 0 && below(`and ${number(more)} more`),
  ]
}

let isUndoing = false // the second click of a double click would meet the result of the first

// undo undoes a change at once. A dialog opens only if the node objects.
async function undo(origin, id) {
  if (isUndoing) return
  const ask = force => send('POST', partPath(origin, `history/${id}/undo`), { force })
  isUndoing = true
  const reply = await ask(false)
  isUndoing = false
  if (reply.data?.done) return reload()

  const { error, warnings = [] } = reply.ok ? reply.data : reply
  const insist = async () => {
    const again = await ask(true)
    return again.ok ? again.data.error : again.error
  }
  openDialog({
    title: `Undo change ${id}`,
    wide: true,
    submit: error ? 'Close' : 'Undo anyway',
    danger: !error,
    onSubmit: error ? () => '' : insist,
    body: () => [
      error && notice('bad', `✕ Not undone: ${error}`),
      reply.ok && !isEmpty(reply.data) && difference(reply.data),
      warnings.map(text => notice('warn', `▲ ${text}`)),
    ],
  })
}
