// What the owner of two servers reads at each level of effect. zones.mjs runs these steps.

import assert from 'node:assert/strict'
import { primary, replace, request, standby, statuses, until } from './site.mjs'
import { dialog, fill, go, page, picture, press, see, submit } from './user.mjs'
import { fits, has, isText, lacks } from './world.mjs'

const reason = 'new disk <img src=x> since 04:00:00'
const top = page.locator('#top')
const details = top.getByRole('link', { name: /^Open the/ }).first()

// reaches waits for a level, and for the node's line at the top of the overview. Only down is red. health is the
// word that `leeward status` has for the name.
async function reaches(level, tone, health) {
  await go('')
  await until(async () => {
    const { effect } = await request('GET', 'v1/status')
    assert.equal(effect.level, level)
    assert.ok((await top.locator('.line').textContent()).includes(effect.text.split(' until ')[0]))
    assert.equal(await top.getAttribute('class'), `top ${tone} full`)
  })
  if (level !== 'ok') await details.waitFor()
  await has(page, `td .badge.${tone}`, health)
  await has(page, 'td .bar')
  if (level === 'down') for (const address of [primary, standby]) await has(page, '#top .cause', address)
  await lacks(page, '.problems :text("Check the server")') // "What to do" says it
  await isPlain(level)
  await picture(level)
  if (level === 'down') assert.ok((await top.boundingBox()).height < 844 / 5, 'the banner is too high')
  if (level === 'at-risk') await isBrief()
}

// isBrief checks that the banner for one failure names the server once, links to the votes, and leaves room on a phone.
async function isBrief() {
  await top.getByRole('link', { name: 'Votes' }).waitFor()
  await has(page, '[aria-label="What to do"]', 'Check the server')
  assert.doesNotMatch(await top.innerText(), /Cause|leeward/)
  assert.ok((await top.boundingBox()).height < 844 / 5, 'the banner is too high')
}

async function isPlain(level) {
  assert.doesNotMatch(await page.locator('body').innerText(), /failing|degraded|unhealthy|RRset|reduced|IPv4 addresses|undefined/)
  if (level !== 'down') await lacks(page, '.bad:not(i, li)') // bars and timelines show the past
  await isText(page)
}

async function incidentSays(level, advice) {
  await details.click()
  await has(page, 'h1', 'www.example.com')
  await has(page, '[aria-label="What to do"]', advice)
  await isPlain(level)
  await picture(`${level}-incident`)
}

// isLocal checks that a time is shown in the browser's time zone, and in UTC on pointing.
async function isLocal(element) {
  const at = new Date(await element.getAttribute('datetime'))
  const local = at.toLocaleTimeString('en-GB', { timeZone: 'Asia/Kolkata', timeStyle: 'short' })
  assert.ok((await element.textContent()).includes(local), `${await element.textContent()} is not ${local}`)
  assert.equal(await element.getAttribute('title'), `${at.toISOString().slice(0, 19).replace('T', ' ')} UTC`)
}

// fitsLaptop checks the narrowest window that has the menu at its side. Names stay whole, and buttons in their card.
async function fitsLaptop() {
  const before = page.viewportSize()
  await page.setViewportSize({ width: 1160, height: 800 })
  await go('names/www.example.com')
  await has(page, '[aria-label=Targets] .bar')
  await has(page, 'td.buttons', 'Drain')
  await fits(page)

  await go('names')
  await has(page, 'th .name wbr')
  const lines = await page.locator('th .name').first().evaluate(link => {
    link.textContent = 'www.leeward.example.com'
    return link.offsetHeight / parseFloat(getComputedStyle(link).lineHeight)
  })
  assert.equal(Math.round(lines), 1, 'the name is broken')
  await page.setViewportSize(before)
}

export async function maintenance() {
  await reaches('ok', 'good', 'up')
  await press('Drain…')
  await press('Drain', dialog)
  await see('Choose what to drain.', dialog)
  await picture('drain-empty')
  await dialog.getByLabel('Target').selectOption(`address:${primary}`)
  await see('This would move all clients', dialog)
  await fill('Reason', reason)
  await press('Drain', dialog)
  await see('Choose a duration.', dialog)
  await dialog.getByLabel('Duration').selectOption('1h')
  await submit()

  await reaches('maintenance', 'drained', 'maintenance')
  await see(reason, top.locator('.line'))
  assert.doesNotMatch(await top.innerText(), /incident/i)
  await lacks(page, '.warn:not(i, li)')
  await isLocal(top.locator('.line time'))
  await isLocal(top.locator('.cause time'))
  assert.equal(await page.evaluate(async sentence => {
    const { timed } = await import(new URL('page/times.js', location.href).href)
    return [timed(sentence)].flat().some(part => part instanceof HTMLTimeElement)
  }, `www is on b: ${reason}`), false, 'the time in the reason of a drain without an end is converted')
  await incidentSays('maintenance', 'End the drain')
  await press('End drain')
  await submit()
}

export async function failures() {
  statuses[standby] = 503
  await reaches('at-risk', 'warn', 'at risk')
  await incidentSays('at-risk', `Check the server ${standby}`)

  statuses[primary] = 503
  await reaches('down', 'bad', 'down')
  await incidentSays('down', new RegExp(`Act now(?=.*${primary})(?=.*${standby})`))
  await fitsLaptop()

  statuses[standby] = 200
  await reaches('moved', 'warn', 'moved')
  await incidentSays('moved', 'Clients have moved')

  // The bars of a new node begin with a short period. A click shows the whole hour.
  for (const address of ['names', 'names/www.example.com']) {
    await go(address)
    await until(async () => {
      const table = page.locator('table:has(.bar)')
      const pieces = await table.locator('.bar').first().locator('i').count()
      assert.ok([5, 15].includes(pieces), `${address}: a bar has ${pieces} pieces`)
      assert.ok((await table.textContent()).includes(`Last ${pieces} minutes`))
    })
  }
  await page.getByRole('link', { name: '1 hour' }).click()
  await has(page, '.tall .bar i:nth-child(60)')
  await has(page, '.tall .bar i.bad')
  await has(page, '[aria-label="Probe time in the last 60 minutes"]')
  const colour = element => element.first().evaluate(e => getComputedStyle(e).color)
  const down = page.locator('.badge.bad', { hasText: '✕ down' })
  assert.notEqual(await colour(down), await colour(top.locator('.line')))
  await picture('hour')
}

// The page shows all that the node lists. Names of customers stay text.
export async function weakPoints() {
  await replace('example.com', 'api.example.com.', 'A', standby)
  await replace('example.com', '_steer.api.example.com.', 'TXT', '"v=steer1; check=http://api.example.com/"')
  const { tried, weak_points: points } = await until(async () => {
    const reply = await request('GET', 'v1/weak-points')
    assert.match(JSON.stringify(reply), /api\.example\.com/)
    return reply
  })
  await page.getByRole('link', { name: 'Weak points' }).click()
  await see(`${tried} failure`)
  await has(page, '.weak li', /Server 198.*api\.example\.com has no other address.*What to change: \w/)
  assert.equal(await page.locator('.weak li').count(), points.length)
  await picture('weak-points')

  const point = { failure: `server ${primary}`, text: `${reason} has no other address`, do: 'add one', names: 1 }
  const json = { tried: 1, down: 2, weak_points: [point] }
  await page.route('**/v1/weak-points', route => route.fulfill({ json }))
  await page.reload()
  await see('Down already, and left out: 2 names')
  await has(page, '.weak li', `${point.text}What to change: Add one`)
  await isText(page)
  await page.unrouteAll()
}
