// Dialogs with a form. They are drawn with the page, so they can use load, and they keep what the user has typed.

import { h, patch, $ } from './dom.js'
import { button, valuesOf } from './ui.js'
import { redraw, reload } from './world.js'

const open = new Set()

// openDialog shows a dialog, whose options are:
//
//   title, submit   the heading, and the text of the main button
//   body            values => children; values has the entries of the form by name, and is empty at first
//   onSubmit        async (values, form) => the text of an error; nothing closes the dialog and reloads the page
//   danger, wide    a red main button; more room
//   tells           there is nothing to cancel
export function openDialog(options) {
  const element = h('dialog', { class: options.wide && 'wide', 'aria-label': options.title })
  const dialog = { ...options, element, error: '', busy: false }
  const opener = document.activeElement
  element.onclose = () => {
    open.delete(dialog)
    element.remove()
    if (!opener.isConnected) $('content').focus()
  }

  open.add(dialog)
  drawDialog(dialog)
  document.body.append(element)
  element.showModal()
  redraw() // now the form has values
}

export const drawDialogs = () => open.forEach(drawDialog)

export const closeDialogs = () => open.forEach(dialog => dialog.element.close())

function drawDialog(dialog) {
  const { element, title, body, error, busy } = dialog
  const values = element.firstChild ? valuesOf(element.firstChild) : {}
  const onsubmit = event => {
    event.preventDefault()
    if (!dialog.busy) submit(dialog)
  }
  const oninput = () => {
    dialog.error = ''
    redraw()
  }

  patch(element, h('form', { novalidate: true, onsubmit, oninput },
    h('h2', null, title),
    h('div', { class: 'fields' }, body(values)),
    h('p', { class: 'error', role: 'alert' }, error),
    h('div', { class: 'actions' },
      !dialog.tells && button('Cancel', () => element.close()),
      h('button', { type: 'submit', class: dialog.danger ? 'danger' : 'main', 'aria-busy': String(busy) },
        dialog.submit))))
}

async function submit(dialog) {
  const form = dialog.element.firstChild
  Object.assign(dialog, { busy: true, error: '' })
  redraw()
  try {
    dialog.error = (await dialog.onSubmit(valuesOf(form), form)) ?? ''
  } finally {
    dialog.busy = false
    redraw()
  }
  if (dialog.error) return

  dialog.element.close()
  reload()
}
