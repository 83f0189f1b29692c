// Builds elements. A string only ever becomes a text node or the value of an attribute.

const SVG_TAGS = new Set(['svg', 'path']);
const present = (children) =>
  children
    .flat(Infinity)
    .filter((child) => child !== null && child !== undefined && child !== false)
    .map((child) => (child instanceof Node ? child : String(child)));

// h('a.button.primary', {href, onclick}, 'text', [more]); the attributes may be left out.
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

// Like fill(), but keeps the nodes that stay, so that focus and selection survive a refresh. Kept elements keep their
// listeners, so the children must not have any that depend on the data.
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
