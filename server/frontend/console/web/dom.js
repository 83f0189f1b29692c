// Builds DOM elements. Strings become text nodes or attribute values, and are never parsed as HTML.

const SVG_TAGS = new Set(['svg', 'path']);
const listeners = new WeakMap(); // Maps an element to the [type, listener] pairs that h() gave it.

function setListeners(element, wanted = []) {
  for (const [type, listener] of listeners.get(element) ?? []) element.removeEventListener(type, listener);
  for (const [type, listener] of wanted) element.addEventListener(type, listener);
  listeners.set(element, wanted);
}

const present = (children) =>
  children
    .flat(Infinity)
    .filter((child) => child !== null && child !== undefined && child !== false)
    .map((child) => (child instanceof Node ? child : String(child)));

// Builds an element, as in h('a.button.primary', {href, onclick}, 'text', [more]). The attributes are optional.
export function h(selector, ...children) {
  const [tag, ...classes] = selector.split('.');
  const element = SVG_TAGS.has(tag)
    ? document.createElementNS('http://www.w3.org/2000/svg', tag)
    : document.createElement(tag);
  if (classes.length > 0) element.classList.add(...classes);
  const attributes = children[0]?.constructor === Object ? children.shift() : {};
  for (const [name, value] of Object.entries(attributes)) {
    if (name.startsWith('on')) setListeners(element, [...(listeners.get(element) ?? []), [name.slice(2), value]]);
    else if (value !== false && value !== undefined) element.setAttribute(name, value === true ? '' : value);
  }
  for (const child of present(children)) element.append(child);
  return element;
}

export function fill(parent, ...children) {
  parent.replaceChildren(...present(children));
}

// Like fill(), but patches the DOM in place, so that focus and selection survive a refresh. Reused elements take over
// the new listeners, so a button always acts on the row that it is shown in.
export function update(parent, ...children) {
  patchChildren(parent, h('div', children));
}

function patchChildren(parent, model) {
  const wanted = [...model.childNodes];
  while (parent.childNodes.length > wanted.length) parent.lastChild.remove();
  const existing = [...parent.childNodes];
  wanted.forEach((node, i) => (i < existing.length ? patch(existing[i], node) : parent.append(node)));
}

function patch(node, model) {
  if (node.nodeType === Node.TEXT_NODE && node.isEqualNode(model)) return;
  if (node.nodeName !== model.nodeName || node.nodeType === Node.TEXT_NODE) return node.replaceWith(model);
  for (const name of node.getAttributeNames()) {
    if (!model.hasAttribute(name)) node.removeAttribute(name);
  }
  for (const {name, value} of model.attributes) {
    if (node.getAttribute(name) !== value) node.setAttribute(name, value);
  }
  if (listeners.has(node) || listeners.has(model)) setListeners(node, listeners.get(model));
  patchChildren(node, model);
}
