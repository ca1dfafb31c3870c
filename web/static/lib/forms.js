import { h, valueOf } from './dom.js';
import { param, setFilter } from './route.js';
import { empty } from './widgets.js';

/** @typedef {import('./dom.js').Attributes} Attributes */
/** @typedef {(string | [value: string, label: string])[]} Options */

/** @param {string} label @param {Child} control */
export const field = (label, control) => h('label.field', {}, h('span', {}, label), control);

/** @param {string} label @param {string} name @param {Attributes} [attributes] */
export function textField(label, name, attributes) {
  return field(label, h('input', { name, required: true, autocomplete: 'off', ...attributes }));
}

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
