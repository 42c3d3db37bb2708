// Where the node sends notifications, and whether they arrive.

import { call } from './api.js'
import { openDialog } from './dialog.js'
import { duration, label } from './format.js'
import { time } from './times.js'
import { badge, below, button, card, loaded, quiet, table } from './ui.js'
import { load, may } from './world.js'

export function alertsPage() {
  const reply = load('v1/notify')
  const { targets = [], heartbeat, node } = reply?.data ?? {}
  const items = heartbeat ? [...targets, { ...heartbeat, name: 'heartbeat', gets: 'a request each minute' }] : targets
  return {
    title: 'Alerts',
    about: 'Any node may send an alert, so test on each.',
    actions: may('administer') && items.length > 0 && button('Send a test…', openTest, { class: 'main' }),
    body: card({ title: 'Targets', note: node && `of ${node}` }, loaded(reply, () => table({
      caption: 'Targets',
      items,
      key: t => t.name,
      none: 'Nobody is notified of an outage. Set incidents.webhooks in the configuration.',
      columns: [
        { head: 'Target', cell: t => [t.name, below(t.gets ?? wanted(t))] },
        { head: 'State', class: 'wide plain', cell: state },
        { head: 'Last alert', cell: t => !t.gets && (delivery(t.last_sent) || quiet('none in 7 days')) },
        { head: 'Last test', cell: t => delivery(t.last_test) || quiet('none since the node started') },
      ],
    }))),
  }
}

const wanted = ({ level, delay_seconds: delay }) =>
  [level ? `from the level ${label(level)}` : 'all levels', delay > 0 && `, after ${duration(1000 * delay)}`]

const delivery = d => d && [time(d.at), ` from ${d.node}`]

// state says "delivered" only if the target has accepted a message.
function state({ failure, last_sent: sent, last_test: test }) {
  const error = failure || test?.error
  if (error) return [badge('warn', '✕ fails'), below(error)]
  return sent || test ? badge('good', '✓ delivered') : badge('quiet', '○ not tested')
}

const openTest = () => openDialog({
  title: 'Send a test',
  submit: 'Send',
  body: () => 'Each target gets a message that is marked as a test. A pager may wake somebody.',
  onSubmit: async () => (await call('POST', 'v1/notify/test', undefined, { timeout: 120000 })).error,
})
