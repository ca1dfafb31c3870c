import { ApiError } from './api.js';
import { byId, h } from './dom.js';
import { count, localTime, number } from './format.js';
import { href, resourcePath, withParams } from './route.js';

/** @param {string} address @param {Child} text */
export const link = (address, text) => h('a', { href: address }, text);

/** Links a stranger's URL only if it is http or https. */
export function externalLink(text = '') {
  return /^https?:\/\/\S+$/i.test(text) ? h('a', { href: text, target: '_blank', rel: 'noopener noreferrer' }, text) : text;
}

/** @param {string} label @param {() => unknown} action @param {'plain' | 'primary' | 'danger'} [kind] */
export function button(label, action, kind = 'plain') {
  const onclick = () => Promise.resolve(action()).catch((error) => toast(error.message));
  return h(`button.${kind}`, { type: 'button', onclick }, label);
}

/** @param {string} label @param {Record<string, string | false>} addresses by title @param {string} current */
export function tabs(label, addresses, current) {
  return h('nav.tabs', { 'aria-label': label }, Object.entries(addresses).map(([title, address]) =>
    address && h('a', { href: address, 'aria-current': title === current && 'page' }, title)));
}

/** Text from users, which may be long. @param {...Child} content */
export const prose = (...content) => h('div.prose', {}, content);

/** @param {Tone} tone @param {Child} text */
export const badge = (tone, text) => h(`span.badge.${tone}`, {}, text);

/** A second line in small type. @param {...Child} content */
export const detail = (...content) => h('div.detail', {}, content);

/** @param {string} text */
export const time = (text) => h('time', { datetime: text, title: text }, localTime(text));

/** @param {Tone} tone @param {string} label @param {number} fraction */
export const bar = (tone, label, fraction) => h(`progress.${tone}`, { 'aria-label': label, max: 1, value: fraction });

/** @param {string} title @param {Child} subtitle @param {...Child} actions */
export function heading(title, subtitle, ...actions) {
  return h('div.heading', {},
    h('div', {}, h('h1', {}, title), subtitle && h('p.subtitle', {}, subtitle)), h('div.actions', {}, actions));
}

/** @param {...string} names gallery, image, version */
export function breadcrumbs(...names) {
  return h('nav.breadcrumbs', { 'aria-label': 'Breadcrumbs' },
    h('span', {}, link(href('/galleries'), 'Galleries')),
    names.map((name, i) => h('span', {}, i + 1 < names.length ? link(href(resourcePath(...names.slice(0, i + 1))), name) : name)));
}

/** @param {Child} title @param {Child} actions @param {...Child} content */
export function card(title, actions, ...content) {
  return h('section.card', {}, h('header', {}, h('h2', {}, title), h('div.actions', {}, actions)), content);
}

/** @param {...[label: string, value: Child, note?: Child]} items */
export function tiles(...items) {
  return h('dl.tiles', {},
    items.map(([label, value, note]) => h('div', {}, h('dt', {}, label), h('dd', {}, value, detail(note)))));
}

/** Facts without a value are left out. @param {Record<string, Child>} items */
export function facts(items) {
  return h('dl.facts', {},
    Object.entries(items).map(([label, value]) => value && h('div', {}, h('dt', {}, label), h('dd', {}, value))));
}

/** @param {Record<string, string>} [all] */
export const tags = (all) => all && Object.entries(all).map(([key, value]) => h('span.tag', {}, `${key}=${value}`));

/**
 * The first cell of a row is its header. A column without a name holds actions. On a phone, each row becomes a block.
 * @param {string} label @param {string[]} columns @param {Child[][]} rows @param {Child} [whenEmpty]
 */
export function table(label, columns, rows, whenEmpty) {
  if (!rows.length) return whenEmpty;
  return h('div.scroll', { role: 'region', 'aria-label': label, tabindex: 0 },
    h('table', {},
      h('thead', {}, h('tr', {}, columns.map((name) => wrapIfLong(h('th', { scope: 'col' }, name || h('span.offscreen', {}, 'Actions')))))),
      h('tbody', {}, rows.map(([first, ...cells]) =>
        h('tr', {}, wrapIfLong(h('th', { scope: 'row' }, first)),
          cells.map((cell, i) => wrapIfLong(h(columns[i + 1] ? 'td' : 'td.end', { 'data-label': columns[i + 1] }, cell))))))));
}

const MAX_UNWRAPPED = 20; // characters, enough for a date and time

/** Only cells with much text give up width when a table does not fit. @template {Element} T @param {T} cell */
function wrapIfLong(cell) {
  cell.classList.toggle('long', !cell.matches('.end') && String(cell.textContent).length > MAX_UNWRAPPED);
  return cell;
}

/** @param {{page: number, pages: number, total: number}} list @param {string} name of the address's parameter */
export function pager({ page, pages, total }, name = 'page', label = 'Pages') {
  return pages > 1 && h('nav.pager', { 'aria-label': label },
    h('span', {}, `Page ${number(page)} of ${number(pages)} · ${number(total)} in total`),
    page > 1 && link(withParams({ [name]: page - 1 }), 'Previous'),
    page < pages && link(withParams({ [name]: page + 1 }), 'Next'));
}

/** A command or URL with a button that copies it. @param {string} text @param {string} shown differs if text has a secret */
export function copyable(text, shown = text) {
  const onclick = async (/** @type {Event} */ event) => {
    const target = /** @type {HTMLElement} */ (event.currentTarget);
    target.textContent = await navigator.clipboard.writeText(text).then(() => 'Copied', () => 'Not allowed');
  };
  // Each word is a box, so that a line does not break after the dashes of a flag.
  const words = shown.split(/(\s+)/).map((part, i) => (i % 2 ? part : h('span', {}, part)));
  return h('div.copyable', {}, h('code', {}, words), h('button', { type: 'button', onclick }, 'Copy'));
}

/** @param {string} title @param {Child} advice @param {string} [command] */
export function empty(title, advice, command) {
  return h('div.empty', {}, h('strong', {}, title), h('p', {}, advice), command && copyable(command));
}

/** @param {string} action */
export const notAllowed = (action) => empty('Your roles do not cover this', `Ask an owner for a role that allows ${action}.`);

/** @param {Tone} tone @param {Child} title @param {...Child} content */
export const notice = (tone, title, ...content) => h(`div.notice.${tone}`, {}, h('strong', {}, title), h('div', {}, content));

const MAX_PROBLEMS = 6;

/** Keeps the order otherwise. @template T @param {T[]} items @param {(item: T) => unknown} failed */
export const failuresFirst = (items, failed) => [...items.filter(failed), ...items.filter((item) => !failed(item))];

/** Folds all but the first few problems. @param {Child[]} notices */
export function folded(notices) {
  const rest = notices.slice(MAX_PROBLEMS);
  return [notices.slice(0, MAX_PROBLEMS),
    rest.length > 0 && h('details', {}, h('summary', {}, count(rest.length, 'more problem')), h('div.stack', {}, rest))];
}

/** @param {Child[]} notices absent ones are left out @param {string} whenNone */
export function problemList(notices, whenNone) {
  const problems = failuresFirst(notices.filter(Boolean), (problem) => problem instanceof Element && problem.matches('.bad, :has(.bad)'));
  return h('section.stack', { 'aria-label': 'Problems' }, problems.length ? folded(problems) : notice('ok', whenNone));
}

/** @type {Record<number, string>} */
const ADVICE = {
  0: 'Check your connection, or open the console on another node.',
  403: 'Ask an owner for a role, or choose another subscription.',
  404: 'Check the name and the selected subscription.',
  412: 'Someone else changed this in the meantime. Close the dialog and start again.',
  503: 'Try again shortly. If it persists, run loggia status.',
};

/** @param {unknown} error */
export function errorNotice(error) {
  return h('div', { role: 'alert' },
    notice('bad', error instanceof Error ? error.message : String(error), error instanceof ApiError && ADVICE[error.status]));
}

/** @param {string} message */
export function toast(message) {
  const element = h('p', {}, message);
  byId('toast').replaceChildren(element);
  setTimeout(() => element.remove(), 5000);
}
