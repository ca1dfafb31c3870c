// Searches and pages a list that the server sends whole. Several such lists can share a view.
import { searchBox } from './forms.js';
import { param } from './route.js';
import { card, empty, pager, table } from './widgets.js';

const PAGE_SIZE = 15;

/**
 * @template T
 * @typedef {object} LocalList
 * @property {string} title also names the parameters of the address
 * @property {string[]} columns
 * @property {T[]} items
 * @property {(item: T) => Child[]} row
 * @property {(item: T) => (string | undefined)[]} texts what the search matches
 * @property {Child} [actions]
 * @property {Child} [whenEmpty]
 */

/** @template T @param {LocalList<T>} list @param {...Child} footer */
export function listCard({ title, columns, items, row, texts, actions, whenEmpty }, ...footer) {
  const name = title.toLowerCase().replaceAll(' ', '-');
  const search = param(name).trim().toLowerCase();
  const found = items.filter((item) => texts(item).join(' ').toLowerCase().includes(search));
  const pages = Math.ceil(found.length / PAGE_SIZE);
  const page = Math.max(1, Math.min(pages, parseInt(param(`${name}Page`)) || 1));
  return card(title, [(items.length > PAGE_SIZE || search) && searchBox(`Search ${title.toLowerCase()}`, name), actions],
    table(title, columns, found.slice((page - 1) * PAGE_SIZE, page * PAGE_SIZE).map(row),
      search ? empty(`Nothing matches “${param(name)}”`, 'Change or clear the search.') : whenEmpty),
    pager({ page, pages, total: found.length }, `${name}Page`, `Pages of ${title}`), footer);
}
