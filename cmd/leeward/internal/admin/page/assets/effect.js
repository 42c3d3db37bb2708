// How the levels of an effect look. The node decides them. Only down is red.

import { badge } from './ui.js'
import { world } from './world.js'

// The levels from best to worst.
export const levels = {
  'ok': { tone: 'good', sign: '✓', words: 'up' },
  'maintenance': { tone: 'drained', sign: '◆', words: 'maintenance' },
  'at-risk': { tone: 'warn', sign: '▲', words: 'at risk' },
  'moved': { tone: 'warn', sign: '➜', words: 'moved' },
  'down': { tone: 'bad', sign: '✕', words: 'down' },
}

// rank orders effects. It returns -1 for none.
export const rank = effect => Object.keys(levels).indexOf(effect?.level)

export const levelBadge = level => badge(levels[level].tone, `${levels[level].sign} ${levels[level].words}`)

// headline returns the line of an effect. With colos, it begins with the cause, which the operator needs first.
export function headline({ text, cause }) {
  if (!world.status.colos.length || !text.endsWith(`. ${cause}`)) return text
  return `${cause}. ${text.slice(0, -`. ${cause}`.length)}`
}

// troubleTone returns the tone for something that fails: red only while a name is down.
export const troubleTone = () => (world.status.effect.level === 'down' ? 'bad' : 'warn')

// effectOf returns the present effect of an incident, if it has one that is worth a line.
export function effectOf({ id }) {
  const effect = world.status.incidents.find(open => open.id === id)?.effect
  return effect?.level === 'ok' ? null : effect
}
