// Helpers for console.mjs: the browser, the demo, and accessibility checks.

import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { createInterface } from 'node:readline'

const load = createRequire(`${process.env.LEEWARD_BROWSER_MODULES}/`)
const { chromium } = load('playwright-core')
const rules = load.resolve('axe-core/axe.min.js')

export const admin = process.env.LEEWARD_ADMIN
export const token = process.env.LEEWARD_TOKEN
export const customerToken = process.env.LEEWARD_CUSTOMER_TOKEN // for the zone example.org
export const markup = process.env.LEEWARD_MARKUP
const pictures = process.env.LEEWARD_PICTURES // directory for screenshots; none if unset

// The browser must send no requests of its own: the test counts those of the page.
const flags = ['--no-sandbox', '--disable-gpu', '--disable-quic', '--no-first-run', '--disable-background-networking', '--disable-component-update', '--disable-sync']

// open opens a page that can reach the admin address only.
export async function open() {
  const browser = await chromium.launch({ executablePath: process.env.LEEWARD_CHROMIUM, args: flags })
  const context = await browser.newContext({ viewport: { width: 1440, height: 900 }, timezoneId: 'Asia/Kolkata' })
  const page = await context.newPage()
  page.setDefaultTimeout(30_000)
  const errors = []
  const loaded = { bytes: 0, requests: 0, foreign: [] }
  page.on('console', message => message.type() === 'error' && errors.push(message.text()))
  page.on('pageerror', error => errors.push(error.stack))
  await page.route('**', route => {
    if (route.request().url().startsWith(`${admin}/`)) return route.continue()
    loaded.foreign.push(route.request().url())
    return route.abort()
  })
  page.on('requestfinished', async request => {
    if (request.url().includes('/v1/')) return
    const { responseBodySize, responseHeadersSize } = await request.sizes()
    loaded.bytes += responseBodySize + responseHeadersSize
    loaded.requests++
  })
  return { browser, context, page, errors, loaded }
}

// soon waits until a condition is met in the page.
export const soon = (page, condition, timeout = 30_000) => page.waitForFunction(condition, null, { timeout, polling: 100 })

// has waits for an element, which must contain a text or match a pattern.
export const has = (page, selector, hasText, timeout) =>
  page.locator(selector, { hasText }).first().waitFor({ state: 'attached', timeout })

// lacks waits until there is no such element.
export const lacks = (page, selector) => page.locator(selector).first().waitFor({ state: 'detached' })

// go opens an address as a link does, and waits for the title of its page.
export async function go(page, address, title) {
  await page.evaluate(hash => location.hash === hash || new Promise(resolve => {
    addEventListener('hashchange', () => resolve(true), { once: true })
    location.hash = hash
  }), address)
  await has(page, 'h1', title)
}

// isText checks that no markup has become an element.
export const isText = async page => assert.equal(await page.locator('img[src=x]').count(), 0, 'markup is no text')

// fits checks that nothing is wider than the screen or its card.
export async function fits(page) {
  const wide = await page.locator('html, .card').evaluateAll(all =>
    all.filter(element => element.scrollWidth > element.clientWidth).map(element => element.dataset.key ?? 'page'))
  assert.deepEqual(wide, [], `too wide at ${page.url()}`)
}

// axe checks the page for accessibility problems.
export async function axe(page, what) {
  await page.evaluate(readFileSync(rules, 'utf8'))
  const violations = await page.evaluate(async () => (await window['axe'].run(document, { resultTypes: ['violations'] })).violations
    .map(v => `${v.impact} ${v.id}: ${v.help}: ${v.nodes.slice(0, 3).map(n => n.target.join(' ') + ' ' + (n.any[0]?.message ?? n.all[0]?.message ?? '')).join(' | ')}`))
  assert.deepEqual(violations, [], `accessibility problems: ${what}`)
}

export async function shot(page, name) {
  if (pictures) await page.screenshot({ path: `${pictures}/${name}.png`, fullPage: true })
}

// order sends a command to the demo, as "leeward demo" does.
export async function order(what, upstream) {
  const response = await fetch(`${admin}/demo/${what}`, { method: 'POST', body: JSON.stringify({ upstream }), headers: { 'Content-Type': 'application/json' } })
  assert.ok(response.ok, `${what}: ${response.status}`)
}

const lines = createInterface({ input: process.stdin })[Symbol.asyncIterator]()

// ask sends a command to the Go test on standard output, and waits for its reply on standard input.
async function ask(command) {
  console.log(command)
  assert.equal((await lines.next()).value, `${command} done`)
}

// cut makes the admin address unreachable, mend reachable again.
export const cut = () => ask('cut')
export const mend = () => ask('mend')
