import { armList, list } from '../lib/api.js';
import { confirmAction } from '../lib/dialog.js';
import { h } from '../lib/dom.js';
import { scopeName } from '../lib/format.js';
import { optionalField, selectField, textField } from '../lib/forms.js';
import { directory, labels, scopeLabel } from '../lib/labels.js';
import { cli } from '../lib/session.js';
import { badge, button, card, empty, notAllowed, pager, table } from '../lib/widgets.js';
import { write } from '../lib/writes.js';

const TYPE = 'Microsoft.Authorization/roleAssignments';

/** @param {Gallery} gallery @param {Can} can */
export async function rolesCard(gallery, can) {
  if (!can(`${TYPE}/read`)) return card('Roles', '', notAllowed(`${TYPE}/read`));
  /** @type {Page<Assignment>} */
  const page = await list('assignments', { gallery: gallery.name });
  const label = labels([...page.rows.map(({ principal, name }) => ({ id: principal, name })), ...await directory('principals')]);
  const rows = page.rows.map((row) => [
    h('div.prose', { title: row.principal }, label(row.principal)), row.role, (row.scope.length < gallery.id.length ? scopeLabel : scopeName)(row.scope),
    row.scope.length < gallery.id.length ? badge('plain', 'inherited') : can(`${TYPE}/delete`) && button('Remove', () => unassign(row)),
  ]);
  return card('Roles', can(`${TYPE}/write`) && button('Assign role', () => assign(gallery)),
    table('Roles', ['Principal', 'Role', 'Scope', ''], rows, empty('No role assignments', 'Assign a role to give someone access.')),
    pager(page));
}

/** @param {Gallery} gallery */
async function assign({ id, name }) {
  /** @type {{properties: {roleName: string}}[]} */
  const roles = await armList(`${id}/providers/Microsoft.Authorization/roleDefinitions`);
  confirmAction({
    title: `Assign a role on ${name}`,
    verb: 'Assign',
    fields: [
      textField('Principal (user name, client id or object id)', 'principal'),
      selectField('Role', 'role', roles.map((role) => role.properties.roleName).sort(), 'Reader'),
      optionalField('Only on IMAGE or IMAGE/CHANNEL', 'within', { placeholder: 'The whole gallery' }),
    ],
    command: ({ role, principal, within }) => cli('acl', 'role', 'assign', role, principal || 'PRINCIPAL', '--scope', within ? `${name}/${within}` : id),
    request: ({ role, principal, within }) =>
      write('POST', '/acl/assignments', { body: { role, principal, scope: within ? `${name}/${within}` : id } }),
  });
}

/** @param {Assignment} assignment */
export function unassign({ id, role, name, principal, scope }) {
  confirmAction({
    title: `Remove the role ${role} on ${scopeLabel(scope)} from ${name ?? principal}`,
    verb: 'Remove',
    danger: true,
    command: () => cli('acl', 'role', 'unassign', id),
    request: () => write('DELETE', `/acl/assignments/${id}`),
  });
}
