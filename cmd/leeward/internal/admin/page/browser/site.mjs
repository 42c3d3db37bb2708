// What zones.mjs runs against: a node, two web servers and a receiver of alerts. They have a network namespace to
// themselves, so their ports are free.

import assert from 'node:assert/strict'
import { execFileSync, spawn } from 'node:child_process'
import { createHash } from 'node:crypto'
import { Resolver } from 'node:dns/promises'
import { once } from 'node:events'
import { mkdirSync, openSync, readFileSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { text as textOf } from 'node:stream/consumers'
import { setTimeout as pause } from 'node:timers/promises'
import { admin } from './world.mjs'

export const [primary, standby] = ['192.0.2.10', '198.51.100.20']
export const tokens = { operator: 'leeward_operator', customer: 'leeward_customer' }
export const statuses = { [primary]: 200, [standby]: 200 } // that the web servers answer with
export const hook = { secret: 'a-secret-of-the-url', status: 200, events: [] } // the receiver of alerts

const hash = token => createHash('sha256').update(token).digest('hex')

const signing = 'signing: [{secret_file: signing.key}]'
const configuration = zones => `
node: {name: ns1}
dns: {listen: ["127.0.0.1:53"]}
steering: {resolvers: [127.0.0.1], allow_targets: [192.0.2.0/24, 198.51.100.0/24], ramp: 0s}
state: {directory: state}
incidents: {webhooks: [{name: chat, url: "http://127.0.0.1:8025/${hook.secret}"}]}
zones: {${zones}}
admin:
  listen: ${new URL(admin).host}
  socket: ""
  tokens:
    - {name: operator, role: admin, sha256: ${hash(tokens.operator)}}
    - {name: customer, role: edit, sha256: ${hash(tokens.customer)}, zones: ["*.example"]}
`

export async function start(directory) {
  const links = JSON.parse(execFileSync('ip', ['-json', 'link'], { encoding: 'utf8' }))
  assert.ok(links.every(link => !link.flags.includes('UP')), 'this needs a new network namespace')
  execFileSync('ip', ['link', 'set', 'lo', 'up'])
  for (const address of [primary, standby]) {
    execFileSync('ip', ['address', 'add', address, 'dev', 'lo'])
    createServer((_, response) => response.writeHead(statuses[address]).end()).listen(80, address)
  }
  createServer(async (message, response) => {
    hook.events.push(JSON.parse(await textOf(message)).event)
    response.writeHead(hook.status).end(message.url)
  }).listen(8025, '127.0.0.1')

  writeFileSync(`${directory}/signing.key`, `${Buffer.alloc(32, 'a test').toString('base64')}\n`, { mode: 0o600 })
  await serve(directory, configuration(signing))
}

let node

async function serve(directory, settings) {
  writeFileSync(`${directory}/leeward.yaml`, settings)
  const log = openSync(`${directory}/log`, 'w')
  const env = { PATH: process.env.PATH } // leeward reads variables that begin with LEEWARD_
  node = spawn('leeward', ['serve', '--config', `${directory}/leeward.yaml`], { env, stdio: ['ignore', log, log] })
    .on('exit', () => assert.fail(readFileSync(`${directory}/log`, 'utf8')))
  await until(() => request('GET', 'v1/zones'))
}

// addFiles restarts the node with a directory of zone files, and more keys of the section zones.
export async function addFiles(directory, files, more = signing) {
  mkdirSync(`${directory}/zones`)
  for (const [name, text] of Object.entries(files)) writeFileSync(`${directory}/zones/${name}`, text)
  await restart(directory, `directory: zones, ${more}`)
}

export async function restart(directory, zones = signing) {
  node.removeAllListeners('exit').kill()
  await once(node, 'exit')
  await serve(directory, configuration(zones))
}

// until repeats a function until it throws nothing.
export async function until(check) {
  for (const end = Date.now() + 60_000; ; await pause(100)) {
    try {
      return await check()
    } catch (error) {
      if (Date.now() > end) throw error
    }
  }
}

export const zonesPath = 'api/v1/servers/localhost/zones'

// request makes a request as another user would.
export async function request(method, path, body, token = tokens.operator) {
  const headers = { 'X-API-Key': token, 'Content-Type': 'application/json' }
  const response = await fetch(`${admin}/${path}`, { method, headers, body: JSON.stringify(body) })
  const text = await response.text()
  assert.ok(response.ok, `${method} ${path}: ${text}`)
  return text && JSON.parse(text)
}

export const replace = (zone, name, type, ...contents) => request('PATCH', `${zonesPath}/${zone}`,
  { rrsets: [{ name, type, ttl: 300, changetype: 'REPLACE', records: contents.map(content => ({ content })) }] })

const resolver = new Resolver()
resolver.setServers(['127.0.0.1'])

// dig returns the answer of the node, or the code of the error.
export const dig = (name, type) => resolver.resolve(name, type).catch(error => error.code)
