import { h, valueOf } from './dom.js';
import { param, setFilter } from './route.js';
import { detail, empty } from './widgets.js';

/** @typedef {import('./dom.js').Attributes} Attributes */
/** @typedef {(string | [value: string, label: string])[]} Options */

/** @param {string} label @param {Child} control */
export const field = (label, control) => h('label.field', {}, h('span', {}, label), control);

/** @param {string} label @param {string} name @param {Attributes} [attributes] */
export function textField(label, name, attributes) {
  return field(label, h('input', { name, required: true, autocomplete: 'off', ...attributes }));
}

/** @param {string} label @param {string} name @param {Attributes} [attributes] */
export const optionalField = (label, name, attributes) => textField(label, name, { required: false, ...attributes });

/** @param {string} [value] */
export const versionField = (value) => textField('Version', 'version', { value, placeholder: 'such as 1.2.0' });

/** For a period such as 90d. @param {string} label @param {string} name @param {Attributes} [attributes] */
export function periodField(label, name, attributes) {
  return optionalField(label, name, { pattern: '\\d{1,9}[dhms]', title: 'A number and a unit, such as 90d or 12h', ...attributes });
}

/** @param {string} label @param {string} name @param {string} [text] @param {Attributes} [attributes] */
export function textArea(label, name, text, attributes) {
  return field(label, h('textarea', { name, rows: 2, spellcheck: 'false', ...attributes }, text));
}

/** @param {Child} label @param {string} name @param {boolean} [checked] @param {Attributes} [attributes] */
export function checkbox(label, name, checked, attributes) {
  return h('label.check', {}, h('input', { type: 'checkbox', name, checked, ...attributes }), label);
}

/**
 * Disables the controls whose values would be ignored. The attribute data-if names a checkbox that must be ticked, and
 * data-unless one that must not be. @param {Element} form
 */
export function applyConditions(form) {
  const ticked = new Set([.../** @type {NodeListOf<HTMLInputElement>} */ (form.querySelectorAll('input:checked'))].map(({ name }) => name));
  for (const control of /** @type {NodeListOf<HTMLElement>} */ (form.querySelectorAll('[data-if], [data-unless]'))) {
    const { if: required, unless = '' } = control.dataset;
    control.toggleAttribute('disabled', required ? !ticked.has(required) : ticked.has(unless));
  }
}

/** Fields side by side. @param {...Child} fields */
export const fieldRow = (...fields) => h('div.field-row', {}, fields);

/** Fields that most users skip. @param {...Child} fields */
export const moreOptions = (...fields) => h('details', {}, h('summary', {}, 'More options'), h('div.fields', {}, fields));

/** @param {string} title @param {string} hint @param {...Child} fields */
export const fieldset = (title, hint, ...fields) => h('fieldset', {}, h('legend', {}, title), hint && detail(hint), fields);

/** @param {Attributes} attributes @param {Options} options @param {string} [selected] */
export function select(attributes, options, selected) {
  return h('select', attributes, options.map((option) => {
    const [value, label] = Array.isArray(option) ? option : [option, option];
    return h('option', { value, selected: value === selected }, label);
  }));
}

/** @param {string} label @param {string} name @param {Options} options @param {string} [selected] */
export const selectField = (label, name, options, selected) => field(label, select({ name }, options, selected));

/** A text box bound to a parameter of the address. @param {string} label */
export function searchBox(label, name = 'q') {
  return h('input', { type: 'search', 'aria-label': label, placeholder: label, maxlength: 200, value: param(name),
    oninput: (event) => setFilter(name, valueOf(event.target)) });
}

/** A menu bound to a parameter of the address. @param {string} label @param {string} name @param {Options} options */
export function filterMenu(label, name, options) {
  return select({ 'aria-label': label, onchange: (event) => setFilter(name, valueOf(event.target)) }, options, param(name));
}

/** The empty state of a list while a search is active. */
export const noMatches = () => param('q') && empty(`Nothing matches “${param('q')}”`, 'Change or clear the search.');
