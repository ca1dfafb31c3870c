// Builds and updates the DOM. Strings always become text nodes; the CSP makes the HTML sinks throw.

const SVG_TAGS = ['svg', 'path', 'rect', 'title'];
const HANDLERS = /** @type {const} */ (['onclick', 'oninput', 'onchange', 'onsubmit']);

/** @typedef {Record<string, string | number | boolean | undefined | ((event: Event) => unknown)>} Attributes */

/**
 * Creates an element. The selector is a tag with optional classes: "button.primary".
 * @param {string} selector @param {Attributes} [attributes] @param {...Child} children
 */
export function h(selector, attributes = {}, ...children) {
  const [tag, ...classes] = selector.split('.');
  const element = SVG_TAGS.includes(tag)
    ? document.createElementNS('http://www.w3.org/2000/svg', tag)
    : document.createElement(tag);
  if (classes.length) element.classList.add(...classes);
  for (const [name, value] of Object.entries(attributes)) {
    if (typeof value === 'function') Object.assign(element, { [name]: value });
    else if (value !== undefined && value !== false) element.setAttribute(name, value === true ? '' : String(value));
  }
  element.append(...nodes(children));
  return element;
}

/** An absent child leaves a placeholder, so that its siblings keep their position. @param {Child} child @returns {Node[]} */
function nodes(child) {
  if (Array.isArray(child)) return child.flatMap(nodes);
  if (child instanceof Node) return [child];
  return [child || child === 0 ? new Text(String(child)) : new Comment()];
}

/**
 * Makes the children of parent equal to content. Existing nodes are reused, so focus, selection and scrolling survive.
 * @param {Element} parent @param {Child} content
 */
export function patch(parent, content) {
  const wanted = nodes(content);
  const existing = [...parent.childNodes];
  existing.slice(wanted.length).forEach((node) => node.remove());
  wanted.forEach((node, i) => {
    const old = existing[i];
    if (!old) parent.append(node);
    else if (old.nodeName !== node.nodeName) old.replaceWith(node);
    else if (old instanceof Element) patchElement(/** @type {HTMLElement} */ (old), /** @type {HTMLElement} */ (node));
    else if (old.nodeValue !== node.nodeValue) old.nodeValue = node.nodeValue;
  });
}

/** @param {HTMLElement} old @param {HTMLElement} wanted */
function patchElement(old, wanted) {
  const value = valueOf(wanted);
  if (old instanceof HTMLDetailsElement) wanted.toggleAttribute('open', old.open);
  if (old instanceof HTMLInputElement && wanted instanceof HTMLInputElement) old.checked = wanted.checked;
  for (const name of old.getAttributeNames()) {
    if (!wanted.hasAttribute(name)) old.removeAttribute(name);
  }
  for (const attribute of wanted.attributes) {
    if (old.getAttribute(attribute.name) !== attribute.value) old.setAttribute(attribute.name, attribute.value);
  }
  for (const name of HANDLERS) Object.assign(old, { [name]: wanted[name] });
  patch(old, [...wanted.childNodes]);
  if (old !== document.activeElement && valueOf(old) !== value) Object.assign(old, { value });
}

/** @param {EventTarget | null} control */
export function valueOf(control) {
  return control instanceof HTMLInputElement || control instanceof HTMLSelectElement ? control.value : '';
}

/** A file is represented by its name. @param {EventTarget | null} form @returns {Record<string, string>} */
export function formValues(form) {
  const data = new FormData(/** @type {HTMLFormElement} */ (form));
  return Object.fromEntries([...data].map(([name, value]) => [name, value instanceof File ? value.name : value.trim()]));
}

/** @param {string} id */
export const byId = (id) => /** @type {HTMLElement} */ (document.getElementById(id));
