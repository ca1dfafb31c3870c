// The server's dry run of a dialog's writes, in the server's words.
import { ApiError } from './api.js';
import { h } from './dom.js';
import { errorNotice, notice } from './widgets.js';
import { dryRun } from './writes.js';

/**
 * @typedef {object} Preview
 * @property {import('./writes.js').Write[]} accepted the writes that the server would carry out
 * @property {string} objections the warnings and refusals, as text that can be compared
 * @property {Child} content
 */

/** A preview that allows nothing. @param {Child} content @returns {Preview} */
export const noPreview = (content) => ({ accepted: [], objections: '', content });

/** @param {Tone} tone @param {string} title @param {string[]} [lines] */
const sentences = (tone, title, lines) =>
  Boolean(lines?.length) && notice(tone, title, h('ul', { 'aria-label': title }, lines?.map((line) => h('li', {}, line))));

/** @param {import('./writes.js').Write[]} writes @returns {Promise<Preview>} */
export async function previewOf(writes) {
  const { effects, warnings, refusal, refusals = refusal ? [refusal] : [] } = await dryRun(writes);
  // A taken name also fails a condition, but must not get the advice for a concurrent change.
  const errors = refusals.map(({ status, message }) => new ApiError(status === 412 && writes[0].ifNoneMatch ? 409 : status, message));
  return {
    accepted: writes.filter((_, i) => !refusals.some(({ request = 0 }) => request === i)),
    objections: JSON.stringify([warnings, refusals]),
    content: [errors.map(errorNotice), sentences('warn', 'Warnings', warnings), sentences('info', 'What will happen', effects)],
  };
}
