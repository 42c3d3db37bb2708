// What an owner asks the console: where the clients go, and whether alerts work. zones.mjs runs these steps.

import assert from 'node:assert/strict'
import { dig, hook, primary, standby, statuses, tokens, until } from './site.mjs'
import { answers, dialog, go, page, picture, press, row, see, signIn, submit } from './user.mjs'
import { admin, fits, has, lacks } from './world.mjs'

const target = address => `[aria-label=Targets] tr[data-key^="address:${address}"]`
const answersOf = async address => Number(await page.locator(`${target(address)} [data-key=Answers]`).textContent())

// The primary has failed. The name's page shows the roles, who serves, and each answer.
export async function traffic() {
  await go('names')
  await has(page, '.targets', /100\.20\s\(standby\)/)
  await has(page, '.targets', /✕ 192\.0\.2\.10\s\(primary\)/)

  await go('names/www.example.com')
  await see(`Clients get the first healthy target in this order: ${primary}, ${standby}.`)
  await has(page, target(primary), /primary.*down/)
  await has(page, target(standby), /standby.*serving/)
  await lacks(page, `${target(primary)} :text("serving")`)
  // A new node has no longer history.
  await has(page, '[aria-label="Answers in the last 5 minutes"], [aria-label="Answers in the last 15 minutes"]')

  const [before, ofPrimary] = [await answersOf(standby), await answersOf(primary)]
  for (let i = 0; i < 25; i++) await dig('www.example.com', 'A')
  await has(page, `${target(standby)} [data-key=Answers]`, new RegExp(`^${before + 25}$`))
  assert.equal(await answersOf(primary), ofPrimary)
  assert.ok(await page.locator('[data-key=Answers] .chart rect').count() < 30, 'the chart does not fit its data')
  await fits(page)
  await picture('traffic')
  statuses[primary] = 200
}

// An up without fresh votes has the same words everywhere, and is not green.
export async function stale() {
  await page.route('**/v1/names/www.example.com', async route => {
    const json = await (await route.fetch()).json()
    Object.assign(json.targets[1], { state: 'no-data', stale: 'up' })
    await route.fulfill({ json })
  })
  await page.reload()
  await has(page, `${target(standby)} .badge.quiet`, 'up (stale)')
  await page.unrouteAll({ behavior: 'ignoreErrors' })

  assert.equal(await page.evaluate(async () => {
    const { coloState } = await import(new URL('page/colos.js', location.href).href)
    return coloState({ verdict: 'up', uplinks: [{ verdict: 'up', stale: true }] })
  }), 'stale')
}

// bannerWhenUp returns the banner for the present warnings, without the wait for the primary's recovery.
const bannerWhenUp = () => page.evaluate(async () => {
  const { world } = await import(new URL('page/world.js', location.href).href)
  const { drawBanner } = await import(new URL('page/summary.js', location.href).href)
  const { status } = world
  const findings = status.findings.filter(f => f.level === 'warning')
  world.status = { ...status, effect: { level: 'ok', text: 'All names are up' }, incidents: [], findings }
  drawBanner(false, '')
  world.status = status
  return document.querySelector('#top.warn').textContent
})

// The page shows the last alert and the result of a test, but no secret. Customers get neither.
export async function alerts() {
  await page.getByRole('link', { name: 'Alerts' }).click()
  await has(page, '[data-key="Last alert"]', 'from ns1')
  await see('none since the node started', row('chat'))

  for (const [status, state] of [[200, '✓ delivered'], [404, 'response 404']]) {
    Object.assign(hook, { status, events: [] })
    await press('Send a test')
    await submit()
    assert.ok(hook.events.includes('test'), `the target has got: ${hook.events}`)
    await has(page, '[data-key="Last test"]', 'from ns1')
    await see(state, row('chat'))
    assert.ok(!(await page.content()).includes(hook.secret), 'the page has the secret of the URL')
    await picture(`alerts-${status}`)
  }
  await until(async () => assert.match(await bannerWhenUp(), /All names are up.*But: .*chat/))
  hook.status = 200

  for (const [method, path] of [['GET', 'v1/notify'], ['POST', 'v1/notify/test']]) {
    const { status } = await fetch(`${admin}/${path}`, { method, headers: { 'X-API-Key': tokens.customer } })
    assert.equal(status, 403, path)
  }
  await signIn('customer')
  await lacks(page, 'nav :text("Alerts")')
}

// The button says what becomes of the file, and then moves the zone to the API.
export async function unlock() {
  await press('Unlock records')
  await see(/example\.org\.zone is then no longer served/, dialog)
  await picture('unlock')
  await submit()
  await row('192.0.2.1').getByRole('button', { name: 'Edit' }).waitFor()
  await lacks(page, '.locked')
  await answers('www.example.org', 'A', ['192.0.2.1'])
}
