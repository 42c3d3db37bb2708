// What the console knows of the node, and when it is drawn again.

import { call } from './api.js'

// caller is the reply of v1/caller. scene, rates and incidents are the latest events of the kinds status, rates and
// incident. status and now are those of the scene. Pages are drawn only when there are a caller and a scene.
export const world = {
  caller: null,
  scene: null,
  status: null,
  now: 0,
  rates: null,
  incidents: [],
  live: false,
  refused: false,
  received: 0, // time of the last event
  changed: 0, // time of the last event that can change what requests return
}

const rolesThatMay = {
  administer: ['admin'], operate: ['read', 'drain', 'admin'], drain: ['drain', 'admin'], edit: ['edit', 'admin'],
}

// may reports whether the caller may do anything ('administer'), see the whole network ('operate'), start drains
// ('drain'), or change zones ('edit'). A customer, with the role edit, may only do the last.
export const may = action => rolesThatMay[action].includes(world.caller?.role)

// The lists of a status. That of a customer lacks most of them.
const lists = ['colos', 'upstreams', 'members', 'services', 'zones', 'overrides', 'left', 'hosters', 'findings',
  'incidents']

export function setScene(scene) {
  const { status } = scene
  for (const list of lists) status[list] ??= []
  status.names = { total: 0, ...status.names, names: status.names?.names ?? [] }
  Object.assign(world, { scene, status, now: Date.parse(scene.at) })
}

let draw = () => {}
let scheduled = false

// drawWith sets the function that draws everything.
export const drawWith = f => (draw = f)

// redraw draws the page and the dialogs soon. Call it after changing a variable that they show.
export function redraw() {
  if (scheduled) return
  scheduled = true
  setTimeout(() => {
    scheduled = false
    draw()
  })
}

const loads = new Map() // slot -> {path, asked, busy, reply, answered, used}

// load returns the latest reply to a GET request, as call does, or null before the first. Call it while drawing: it
// asks the node if needed, and redraws. It asks again when the node reports a change, but rests some milliseconds
// in between. Requests with the same slot replace each other, and the earlier reply stays until the new one arrives.
export function load(path, { slot = path, rest = 2000 } = {}) {
  if (!loads.has(slot)) loads.set(slot, { reply: null })
  const entry = loads.get(slot)
  entry.used = true

  const outdated = entry.asked <= world.changed && Date.now() - entry.asked >= rest
  if (entry.path !== path || (outdated && !entry.busy)) ask(entry, path)
  return entry.reply
}

async function ask(entry, path) {
  const request = call('GET', path)
  Object.assign(entry, { path, asked: Date.now(), busy: request })
  const reply = await request
  if (entry.busy !== request) return

  entry.busy = null
  const passes = reply.status === 0 || reply.status === 429 // the data stays while the node is away or busy
  if (!passes || entry.answered !== path) Object.assign(entry, { reply, answered: path })
  redraw()
}

// reload repeats all requests of load at once. Call it after a change.
export function reload() {
  for (const entry of loads.values()) entry.path = null
  redraw()
}

// forgetUnused drops the replies that nothing has loaded since its last call.
export function forgetUnused() {
  for (const [slot, entry] of loads) {
    if (!entry.used) loads.delete(slot)
    entry.used = false
  }
}

// setCaller drops all that the previous caller has seen, if the caller is another one.
export function setCaller(caller) {
  if (JSON.stringify(caller) === JSON.stringify(world.caller)) return
  loads.clear()
  Object.assign(world, { caller, scene: null, status: null, rates: null, incidents: [] })
}
