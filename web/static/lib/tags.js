// Tags and labels are edited as text, one KEY=VALUE per line.
import { textArea } from './forms.js';

/** @typedef {Record<string, string>} Tags */

/** @param {Tags} tags */
const lines = (tags = {}) => Object.entries(tags).map(([key, value]) => `${key}=${value}`);

/** @param {Tags} [tags] */
export const tagsField = (tags, title = 'Tags') => textArea(`${title} (one KEY=VALUE per line)`, 'tags', lines(tags).join('\n'));

/** @param {string} text */
export const tagLines = (text) => text.split('\n').map((line) => line.trim()).filter(Boolean);

/** Returns undefined if the field was not edited, since it cannot hold every tag exactly. @param {string} text @param {Tags} [stored] */
export function changedTags(text, stored, noun = 'tag') {
  if (tagLines(text).join('\n') === tagLines(lines(stored).join('\n')).join('\n')) return undefined;
  return Object.fromEntries(tagLines(text).map((line) => {
    const at = line.indexOf('=');
    if (at < 1) throw new Error(`The ${noun} “${line.slice(0, 80)}” must be KEY=VALUE.`);
    return [line.slice(0, at), line.slice(at + 1)];
  }));
}

/** @param {string} text @param {Tags} [stored] */
export function tagFlags(text, stored) {
  const tags = tagLines(text);
  return tags.length || !lines(stored).length ? tags.map((tag) => `--tag=${tag}`) : ['--tag='];
}
