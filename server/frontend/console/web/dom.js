// Builds DOM elements. Strings become text nodes or attribute values, and are never parsed as HTML.

const SVG_TAGS = new Set(['svg', 'path']);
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
    if (name.startsWith('on')) element.addEventListener(name.slice(2), value);
    else if (value !== false && value !== undefined) element.setAttribute(name, value === true ? '' : value);
  }
  for (const child of present(children)) element.append(child);
  return element;
}

export function fill(parent, ...children) {
  parent.replaceChildren(...present(children));
}

// Like fill(), but patches the DOM in place, so that focus and selection survive a refresh. Reused elements keep their
// old event listeners, so listeners must not capture data that changes.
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
  if (node.isEqualNode(model)) return;
  if (node.nodeName !== model.nodeName || node.nodeType === Node.TEXT_NODE) return node.replaceWith(model);
  for (const name of node.getAttributeNames()) {
    if (!model.hasAttribute(name)) node.removeAttribute(name);
  }
  for (const {name, value} of model.attributes) node.setAttribute(name, value);
  patchChildren(node, model);
}
