// Creates and updates elements. Pages are drawn completely each time; patch then changes only what differs, which
// keeps focus, typed text, selection and open details. Strings always become text, never markup.

const svgNamespace = 'http://www.w3.org/2000/svg'

// h creates an HTML element: h('td', {class: 'number'}, 'text', element). Functions are event handlers; null and false
// are left out.
export const h = (tag, attributes, ...children) => fill(document.createElement(tag), attributes, children)

// s creates an SVG element.
export const s = (tag, attributes, ...children) =>
  fill(document.createElementNS(svgNamespace, tag), attributes, children)

/** @type {(id: string) => any} */
export const $ = id => document.getElementById(id)

// dotted lets a long name break after a dot, and not inside a word.
export const dotted = name => String(name).split(/(?<=\.)(?=[a-z])/i).map((part, i) => [i > 0 && h('wbr'), part])

const isAbsent = value => value === null || value === undefined || value === false

function fill(element, attributes, children) {
  for (const [name, value] of Object.entries(attributes ?? {})) {
    if (typeof value === 'function') element[name] = value
    else if (!isAbsent(value)) element.setAttribute(name, value === true ? '' : value)
  }
  element.append(...nodes(children))
  return element
}

function nodes(list) {
  return list.flat(Infinity).filter(c => !isAbsent(c) && c !== '')
    .map(c => (c instanceof Node ? c : document.createTextNode(String(c))))
}

// identity tells which of the present nodes a new one stands for: the first with the same tag, and the same data-key,
// name or first class.
const identity = node =>
  `${node.nodeName} ${node.dataset?.key ?? node.getAttribute?.('name') ?? node.classList?.[0] ?? ''}`

// patch makes the children of an element equal to the given ones.
export function patch(element, ...children) {
  const spare = new Map()
  for (const child of element.childNodes) {
    const id = identity(child)
    if (!spare.get(id)?.push(child)) spare.set(id, [child])
  }

  const wanted = nodes(children).map(want => update(spare.get(identity(want))?.shift(), want))
  for (const child of [...spare.values()].flat()) child.remove()

  let at = element.firstChild
  for (const node of wanted) {
    if (node === at) at = at.nextSibling
    else element.insertBefore(node, at)
  }
}

// The event handlers that patch keeps up to date.
const handlers = ['onclick', 'onchange', 'oninput', 'onkeydown', 'onsubmit', 'ontoggle']

// update makes a present node equal to a new one, and returns the node to use. The attributes value, checked and
// selected are only defaults, so the browser keeps what the user has entered.
function update(have, want) {
  if (!have) return want
  if (have.nodeType !== Node.ELEMENT_NODE) {
    if (have.nodeValue !== want.nodeValue) have.nodeValue = want.nodeValue
    return have
  }

  for (const { name, value } of want.attributes) if (have.getAttribute(name) !== value) have.setAttribute(name, value)
  for (const name of have.getAttributeNames()) {
    if (!want.hasAttribute(name) && name !== 'open') have.removeAttribute(name)
  }
  for (const name of handlers) if (have[name] !== want[name]) have[name] = want[name]
  patch(have, ...want.childNodes)
  return have
}
