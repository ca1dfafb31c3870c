import { armList, list, v1 } from '../lib/api.js';
import { confirmAction } from '../lib/dialog.js';
import { h } from '../lib/dom.js';
import { scopeName } from '../lib/format.js';
import { optionalField, selectField, textField } from '../lib/forms.js';
import { directory, labels, scopeLabel } from '../lib/labels.js';
import { resourcePath } from '../lib/route.js';
import { cli } from '../lib/session.js';
import { badge, button, card, empty, notAllowed, pager, table } from '../lib/widgets.js';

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
      optionalField('Only on IMAGE or IMAGE/CHANNEL', 'within', { placeholder: 'The whole gallery', pattern: '[^\\/]+(\\/[^\\/]+)?' }),
    ],
    command: ({ role, principal, within }) => cli('acl', 'role', 'assign', role, principal || 'PRINCIPAL', '--scope', within ? `${name}/${within}` : id),
    run: async ({ role, principal, within }) =>
      v1('/acl/assignments', { method: 'POST', body: { role, principal, scope: within ? await scopeId(`${name}/${within}`) : id } }),
  });
}

/** The ARM id of an existing resource. @param {string} name GALLERY[/IMAGE[/CHANNEL or VERSION]] @returns {Promise<string>} */
export async function scopeId(name) {
  const parts = name.split('/');
  const [gallery, image, last] = parts;
  if (parts.length > 3 || parts.includes('')) throw new Error(`The scope ${name} must be GALLERY, GALLERY/IMAGE or GALLERY/IMAGE/CHANNEL.`);
  if (!last || /^\d/.test(last)) return (await v1(resourcePath(...parts))).id;
  await v1(`${resourcePath(gallery, image)}/channels/${encodeURIComponent(last)}`); // fails for a typo
  return `${(await v1(resourcePath(gallery, image))).id}/channels/${last}`;
}

/** @param {Assignment} assignment */
export function unassign({ id, role, name, principal, scope }) {
  confirmAction({
    title: `Remove the role ${role} on ${scopeLabel(scope)} from ${name ?? principal}`,
    verb: 'Remove',
    danger: true,
    command: () => cli('acl', 'role', 'unassign', id),
    run: () => v1(`/acl/assignments/${id}`, { method: 'DELETE' }),
  });
}
