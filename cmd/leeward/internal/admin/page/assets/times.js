// Shows times in the time zone of the browser, and in UTC on pointing. Logs and commands use UTC.

import { h } from './dom.js'
import { ago, clock, utc } from './format.js'
import { linked } from './links.js'
import { world } from './world.js'

// time returns the element for a time, or '' if there is none.
export const time = (at, text = clock(at)) =>
  clock(at) && h('time', { datetime: new Date(at).toISOString(), title: utc(at) }, text)

// when returns how long ago a time was.
export const when = at => time(at, ago(at, world.now))

const day = 86_400_000

// timed is like linked, for a sentence of the node that may have a time in UTC. It converts the first time, and none
// after a colon, where a user's text can begin. A time without a date is at most half a day away.
export function timed(sentence) {
  const [own] = sentence.split(': ')
  const found = / (?:(\d{4}-\d\d-\d\d) )?(\d\d:\d\d(?::\d\d(?: UTC)?| UTC))/.exec(own)
  if (!found) return linked(sentence)

  const [all, date, written] = found
  const ofDay = written.replace(' UTC', '')
  let at = Date.parse(`${date ?? new Date(world.now).toISOString().slice(0, 10)}T${ofDay}Z`)
  if (Number.isNaN(at)) return linked(sentence)
  if (!date) at += Math.round((world.now - at) / day) * day

  const text = ofDay.length > 5 ? clock(at) : clock(at).slice(0, -3)
  return [linked(sentence.slice(0, found.index)), ' ', time(at, text),
    linked(sentence.slice(found.index + all.length))]
}
