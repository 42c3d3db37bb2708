// Starts the console: keeps the latest data of the node, and draws the page that the address names.

import { dotted, h, s, patch, $ } from './dom.js'
import { listen, takeToken } from './api.js'
import { closeDialogs, drawDialogs } from './dialog.js'
import { troubleTone } from './effect.js'
import { duration } from './format.js'
import { followAnchor, href, route } from './route.js'
import { sections } from './sections.js'
import { drawBanner } from './summary.js'
import { time, timed } from './times.js'
import { openToken } from './token.js'
import { button, empty } from './ui.js'
import { drawWith, forgetUnused, may, redraw, setCaller, setScene, world } from './world.js'

const { timeZone } = new Intl.DateTimeFormat().resolvedOptions()

let title = '' // of the page
let refusal = '' // why the node refuses the caller

function draw() {
  const focused = /** @type {HTMLElement} */ (document.activeElement)
  drawSession()
  if (!document.hidden) { // a tab in the background asks for nothing, but its title shows trouble
    drawMenu()
    drawPage()
    drawDialogs()
    forgetUnused()
  }
  const sign = drawBanner(route().section === '', title)
  document.title = sign + [title, `Leeward ${world.status?.node ?? ''}`].filter(Boolean).join(' · ')

  // An element loses the focus when its row moves or goes.
  if (focused !== document.body && document.activeElement === document.body) {
    (focused.isConnected ? focused : $('content')).focus({ preventScroll: true })
  }
}

const isAllowed = section => !section.needs || may(section.needs)

function drawMenu() {
  const listed = world.status ? sections.filter(one => one.icon && isAllowed(one) && (one.listed?.() ?? true)) : []
  const current = sections.find(one => one.path === route().section)
  patch($('menu'), listed.map(({ path, name, icon, alarms, tone }) => {
    const n = alarms?.()
    const isCurrent = path === (current?.under ?? current?.path)
    return h('a', { href: href(path), 'data-key': name, 'aria-current': isCurrent && 'page' },
      s('svg', { viewBox: '0 0 20 20', 'aria-hidden': 'true' }, s('path', { d: icon })),
      name, n > 0 && h('span', { class: `count ${tone ?? troubleTone()}` }, n > 99 ? '99+' : n))
  }))
}

// drawPage draws the page of the address. A page is {title, tone, badges, about, actions, body}. With a tone,
// its title is the line of an effect.
function drawPage() {
  const { section: path, item, query } = route()
  const section = sections.find(one => one.path === path && isAllowed(one))
  const drawer = item ? section?.item : section?.list
  const page = !world.status ? waitingPage() : drawer ? drawer({ item, query }) : missingPage()
  const parent = item && drawer && sections.find(one => one.path === (section.under ?? path))

  title = page.title
  patch($('content'), h('div', { class: 'page', 'data-key': `${path}/${item}` },
    h('div', { class: 'page-head' },
      h('div', { class: 'titles' },
        parent && h('a', { class: 'parent', href: href(parent.path) }, parent.name),
        h('div', { class: 'title' }, h('h1', { class: page.tone }, page.tone ? timed(title) : dotted(title)),
          page.badges),
        page.about && h('p', { class: 'about' }, page.about)),
      h('div', { class: 'actions' }, page.actions)),
    page.body))
}

function waitingPage() {
  if (!world.refused) return { title: 'Connecting', body: empty('Waiting for the node…') }
  const signIn = button('Enter a token', () => openToken(), { class: 'main' })
  return { title: 'Sign in', about: refusal, body: h('p', null, signIn) }
}

const missingPage = () => ({
  title: 'Page not found',
  body: empty('There is no such page, or your token does not allow it. ', h('a', { href: '#/' }, 'Overview')),
})

// drawSession shows the node, the caller, and whether the data is live. Screen readers read the words when they change,
// but not the age beside them.
function drawSession() {
  const { caller, status, live, refused, received } = world
  const words = live ? 'live' : refused ? 'access denied' : status ? 'connection lost' : 'connecting'
  const age = !live && status && `, data is ${duration(Date.now() - received)} old`
  document.body.classList.toggle('lost', !live)
  patch($('live'), words, h('span', { 'aria-hidden': 'true' }, age))
  patch($('node'), status?.node)

  const role = caller?.role === 'read' ? 'read-only' : caller?.role
  patch($('role'), caller?.name ? `${role} as ${caller.name}` : role ? `${role} · sign in` : 'Sign in')
  patch($('about'), status && [
    may('operate') && `${status.node}${status.colo && ` in ${status.colo}`}, Leeward ${status.version}. `,
    'Updated ', time(world.now), `. Times are in ${timeZone}.`,
  ])
}

function onEvent({ kind, data }) {
  if (kind === 'caller') setCaller(data)
  else world.received = Date.now()

  if (kind === 'status') setScene(data)
  if (kind === 'rates') world.rates = data
  if (kind === 'incident') world.incidents = data.incidents ?? []
  if (kind === 'status' || kind === 'incident') world.changed = Date.now()
  redraw()
}

function onState(state, reason) {
  world.live = state === 'live'
  world.refused = state === 'refused'
  if (world.refused) {
    setCaller(null)
    if (refusal !== reason) {
      closeDialogs()
      openToken(reason)
    }
  }
  if (state !== 'lost') refusal = reason ?? ''
  redraw()
}

let shown // the route of the present page

// onAddress shows the page of a new address. Fields get the values that the address has.
function onAddress() {
  takeToken()
  followAnchor()
  closeDialogs()
  const before = shown
  shown = route()
  draw()

  for (const form of $('content').querySelectorAll('form.row')) form.reset()
  for (const field of $('content').querySelectorAll('[type=search]')) field.value = field.defaultValue
  const isOther = shown.section !== before.section || shown.item !== before.item
  if (isOther) $('content').focus({ preventScroll: true })

  // After the back button, the browser restores the position.
  if (!history.state && (isOther || shown.query.offset !== before.query.offset)) scrollTo(0, 0)
  history.replaceState('visited', '')
}

takeToken()
followAnchor()
shown = route()
history.replaceState('visited', '')
drawWith(draw)
listen(onEvent, onState)

addEventListener('hashchange', onAddress)
addEventListener('resize', redraw)
document.addEventListener('visibilitychange', redraw)
setInterval(() => (world.live && world.rates) || redraw(), 2000) // without rates, nothing else redraws this often
$('token-open').onclick = () => openToken()
$('skip').onclick = event => {
  event.preventDefault()
  $('content').focus()
}
