import { armList } from '../lib/api.js';
import { confirmAction } from '../lib/dialog.js';
import { h } from '../lib/dom.js';
import { scopeName } from '../lib/format.js';
import { selectField, textField } from '../lib/forms.js';
import { cli } from '../lib/session.js';
import { badge, button, card, empty, notAllowed, table } from '../lib/widgets.js';
import { armWrite } from '../lib/writes.js';

const TYPE = 'Microsoft.Authorization/locks';

/**
 * The locks above, at and below a resource, or undefined if the user may not read them.
 * @param {string} scope @param {Can} can @returns {Promise<ManagementLock[] | undefined>}
 */
export const loadLocks = async (scope, can) => (can(`${TYPE}/read`) ? armList(`${scope}/providers/${TYPE}`) : undefined);

/** @param {string} scope @param {ManagementLock[] | undefined} locks @param {Can} can */
export function locksCard(scope, locks, can) {
  if (!locks) return card('Locks', '', notAllowed(`${TYPE}/read`));
  const rows = locks.map((lock) => [
    h('div.prose', {}, lock.name), badge('warn', lock.properties.level), scopeName(scopeOf(lock)),
    h('div.prose', {}, lock.properties.notes),
    scopeOf(lock).length < scope.length ? badge('plain', 'inherited') : can(`${TYPE}/delete`) && button('Remove', () => remove(lock)),
  ]);
  return card('Locks', can(`${TYPE}/write`) && button('Add lock', () => add(scope)),
    table('Locks', ['Name', 'Level', 'Scope', 'Notes', ''], rows,
      empty('No locks', 'An owner can add one to prevent deletion or any change.')));
}

/** @param {ManagementLock} lock */
const scopeOf = ({ id }) => id.slice(0, id.lastIndexOf(`/providers/${TYPE}/`));

/** @param {string} scope */
function add(scope) {
  confirmAction({
    title: `Lock ${scopeName(scope)}`,
    verb: 'Add lock',
    fields: [
      textField('Name', 'name'),
      selectField('Level', 'level', [['CanNotDelete', 'CanNotDelete: no deletion'], ['ReadOnly', 'ReadOnly: no deletion or change']]),
      textField('Notes (optional)', 'notes', { required: false }),
    ],
    command: ({ name, level, notes }) =>
      cli('lock', 'create', name || 'NAME', scopeName(scope), '--level', level, notes && '--notes', notes),
    request: ({ name, ...properties }) => armWrite('PUT', `${scope}/providers/${TYPE}`, name, { onlyNew: true, body: { properties } }),
  });
}

/** @param {ManagementLock} lock */
function remove(lock) {
  confirmAction({
    title: `Remove the lock ${lock.name}`,
    verb: 'Remove',
    danger: true,
    command: () => cli('lock', 'delete', lock.name, scopeName(scopeOf(lock))),
    request: () => armWrite('DELETE', `${scopeOf(lock)}/providers/${TYPE}`, lock.name),
  });
}
