// Decides what to offer. The server checks every request itself.
import { armList } from './api.js';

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
    return granted.some((grant) => grant.actions.some(covers) && !grant.notActions?.some(covers));
  };
}

/** @param {string} image @param {string} verb */
export function versionAction(image, verb) {
  return `Microsoft.Compute/galleries/${image.startsWith('@') ? 'applications' : 'images'}/versions/${verb}`;
}
