// Decides what to offer. The server checks every request itself.
import { armList } from './api.js';

/** Only a role that names this action grants it; wildcards do not. */
export const CREATE_VERSION = 'Microsoft.Compute/galleries/images/versions/create/action';

/** @param {string} pattern with * as a wildcard @param {string} action */
function matches(pattern, action) {
  const [first, ...pieces] = pattern.toLowerCase().split('*');
  const last = pieces.pop();
  if (last === undefined) return action === first;
  let position = first.length;
  for (const piece of pieces) {
    position = action.indexOf(piece, position);
    if (position < 0) return false;
    position += piece.length;
  }
  return action.startsWith(first) && action.slice(position).endsWith(last);
}

/** @param {string} scope an ARM id, or empty for the cluster @returns {Promise<Can>} */
export async function permissions(scope) {
  /** @type {{actions: string[], notActions?: string[]}[]} */
  const granted = await armList(`${scope}/providers/Microsoft.Authorization/permissions`);
  return (action) => {
    const covers = (/** @type {string} */ pattern) => matches(pattern, action.toLowerCase());
    const gives = (/** @type {string} */ pattern) => covers(pattern) && !(action === CREATE_VERSION && pattern.includes('*'));
    return granted.some((grant) => grant.actions.some(gives) && !grant.notActions?.some(covers));
  };
}

/** @param {string} image @param {string} verb */
export const imageAction = (image, verb) => `Microsoft.Compute/galleries/${image.startsWith('@') ? 'applications' : 'images'}/${verb}`;

/** @param {string} image @param {string} verb */
export const versionAction = (image, verb) => imageAction(image, `versions/${verb}`);
