// A small virtual DOM. A page describes itself with h(), and patch() changes only what differs, so that focus, selection
// and scroll positions survive each poll. Strings always become text nodes; nothing here parses HTML.

const SVG = 'http://www.w3.org/2000/svg';

// Control characters and those that change the direction of text could make one name look like another.
const INVISIBLE = /[\x00-\x08\x0b-\x1f\x7f-\x9f\u200b\u200e\u200f\u202a-\u202e\u2066-\u2069\ufeff]/g;

const descriptions = new WeakMap(); // what each element was last patched to

// Describes an element. `selector` is a tag with classes, such as "a.name". Properties are attributes, except for:
//   key      The identity among siblings whose order changes.
//   class    Further classes.
//   style    An object. The content security policy forbids the attribute.
//   on...    A handler of events.
//   created  A function that gets the element once it is in the document.
// A child is a description, a string, a number, an element that is managed elsewhere, an array, or null or false.
export function h(selector, properties, ...children) {
  const [tag, ...classes] = selector.split('.');
  const { key = '', created, ...rest } = properties ?? {};
  rest.class = [...classes, rest.class].filter(Boolean).join(' ') || null;
  return { tag, identity: `${selector} ${key}`, created, properties: rest, children };
}

// Makes the children of `parent` match the descriptions.
export function patch(parent, children) {
  const focused = document.activeElement;
  const callbacks = [];
  patchChildren(parent, children, callbacks);
  // An element loses the focus when it is moved.
  if (focused?.isConnected && document.activeElement !== focused) focused.focus({ preventScroll: true });
  for (const callback of callbacks) callback();
}

function patchChildren(parent, children, callbacks) {
  const unused = new Map();
  for (const node of parent.childNodes) {
    const identity = node instanceof Text ? 'text' : (descriptions.get(node)?.identity ?? node);
    if (!unused.has(identity)) unused.set(identity, []);
    unused.get(identity).push(node);
  }
  const nodes = [children].flat(Infinity).filter((child) => child || child === 0).map((child) => {
    if (child instanceof Node) return unused.get(child)?.shift() ?? child;
    if (typeof child !== 'object') return patchText(unused.get('text')?.shift() ?? new Text(), child);
    return patchElement(unused.get(child.identity)?.shift() ?? create(parent, child, callbacks), child, callbacks);
  });
  for (const node of [...unused.values()].flat()) node.remove();
  let next = parent.firstChild;
  for (const node of nodes) {
    if (node === next) next = next.nextSibling;
    else parent.insertBefore(node, next);
  }
}

function create(parent, { tag, created }, callbacks) {
  const isSvg = tag === 'svg' || parent.namespaceURI === SVG;
  const element = isSvg ? document.createElementNS(SVG, tag) : document.createElement(tag);
  if (created) callbacks.push(() => created(element));
  return element;
}

function patchText(node, value) {
  const text = String(value).replace(INVISIBLE, (c) => `\\u${c.charCodeAt(0).toString(16).padStart(4, '0')}`);
  if (node.data !== text) node.data = text;
  return node;
}

function patchElement(element, description, callbacks) {
  const before = descriptions.get(element)?.properties ?? {};
  for (const name of Object.keys({ ...before, ...description.properties })) {
    const value = description.properties[name] ?? null;
    if (value === before[name]) continue;
    if (name.startsWith('on') || name === 'value') element[name] = value;
    else if (name === 'style') Object.entries(value ?? {}).forEach((entry) => element.style.setProperty(...entry));
    else if (value === null) element.removeAttribute(name);
    else element.setAttribute(name, value);
  }
  descriptions.set(element, description);
  patchChildren(element, description.children, callbacks);
  return element;
}
