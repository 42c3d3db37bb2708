// The banner: what clients feel, its cause, and what to do. It shows times of day, not ages, because screen readers
// read every change aloud.

import { h, patch, $ } from './dom.js'
import { levels, rank } from './effect.js'
import { capital, count } from './format.js'
import { movedClients } from './incidents.js'
import { linked } from './links.js'
import { href } from './route.js'
import { time, timed } from './times.js'
import { world } from './world.js'

const warning = levels['at-risk']

// drawBanner draws the state of the world: in full, or only its first line, unless the page has that as its title. It
// returns the sign for the tab's title.
export function drawBanner(full, title) {
  const summary = world.status && (isLost() ? summarizeLoss() : summarize())
  if (!summary || summary.text === title) {
    patch($('top'))
    return summary ? `${summary.look.sign} ` : ''
  }

  const { look, line, cause, advice } = summary
  const isCalm = look === levels.ok
  $('top').className = `top ${look.tone}${full ? ' full' : ''}`
  patch($('top'),
    h('p', { class: 'line' }, `${look.sign} `, line,
      !full && !isCalm && [' ', h('a', { class: 'more', href: '#/' }, 'Details')]),
    full && cause && h('p', { class: 'cause' }, cause),
    full && advice.length > 0 && h('div', { class: 'advice' }, h('b', null, 'What to do'), adviceList(advice)))
  return isCalm ? '' : `${look.sign} `
}

const adviceList = advice => h('ul', null, advice.map(line => h('li', null, linked(capital(line)))))

// isLost reports whether the connection has been lost for longer than a reconnect takes.
const isLost = () => !world.live && Date.now() - world.received > 3000

const summarizeLoss = () => ({
  look: warning,
  text: null,
  line: ['No data from this node since ', time(world.received), '. This page shows the state at that time.'],
  cause: ['Last known state: ', timed(world.status.effect.text)],
  advice: [],
})

// findings returns the findings of some levels. A node that has no zones yet is new, and not unhealthy.
const findings = (...wanted) => world.status.findings.filter(f =>
  wanted.includes(f.level) && (world.scene.zones > 0 || !f.text.endsWith('no zone can be served')))

// otherFindings returns the findings that the banner leaves out.
export function otherFindings() {
  const causes = findings('cause')
  return [...findings('users'), ...causes.length > 1 ? causes : [], ...findings('warning', 'note')]
}

// summarize returns the effect, which looks like a warning if all names are up despite a problem. A new node has none.
function summarize() {
  const { effect, incidents } = world.status
  const problems = findings('users', 'cause', 'warning')
  if (!world.scene.zones && !problems.length) return null

  const isTroubled = problems.length > 0 || incidents.length > 0 || world.scene.bad_zones > 0
  const advice = [...findings('cause'), ...findings('users')].map(f => f.do).filter(Boolean)
  return {
    look: effect.level === 'ok' && isTroubled ? warning : levels[effect.level],
    text: effect.text,
    line: timed(effect.text),
    cause: incidentLine() || findingLine(problems.length),
    advice: [...new Set(advice)].slice(0, 5),
  }
}

// Causes of incidents, the one that affects most first.
const causes = ['upstream', 'colo', 'uplink', 'addresses', 'service', 'address', 'host', 'clients', 'zone', 'operator']

// incidentLine describes the open incident with the worst effect, and counts the others.
function incidentLine() {
  const [first, ...others] = world.status.incidents.toSorted((a, b) =>
    rank(b.effect) - rank(a.effect) || causes.indexOf(a.cause.kind) - causes.indexOf(b.cause.kind))
  if (!first) return null

  const moved = movedClients(first)
  return [
    h('b', null, 'Cause: '), linked(first.title), '. Since ', time(first.start), '. ',
    moved && `Moved: ${moved}. `,
    h('a', { href: href('incidents', first.id) }, 'Open the incident'),
    others.length > 0 && [' · ', h('a', { href: href('incidents', '', { state: 'open' }) },
      count(others.length, 'more incident'))],
  ]
}

// findingLine is for a customer, who gets no incidents, and for a failure that has no incident yet.
function findingLine(problems) {
  const [first] = findings('cause')
  const { bad_zones: zones } = world.scene
  if (first) return [h('b', null, 'Cause: '), timed(first.text)]
  if (problems) return `See ${count(problems, 'problem')} below.`
  return zones > 0 && `${count(zones, 'zone')} with errors.`
}
