import { v1, v1List } from '../lib/api.js';
import { confirmAction } from '../lib/dialog.js';
import { h } from '../lib/dom.js';
import { fieldRow, optionalField, selectField } from '../lib/forms.js';
import { directory, labels, scopeLabel } from '../lib/labels.js';
import { listCard } from '../lib/paging.js';
import { permissions } from '../lib/permissions.js';
import { href, navigate, param } from '../lib/route.js';
import { cli } from '../lib/session.js';
import { badge, button, card, empty, facts, heading, link, notAllowed, prose, table, time } from '../lib/widgets.js';
import { write } from '../lib/writes.js';
import { federationCard, secretsCard } from './credentials.js';
import { KINDS, PRINCIPALS, principalAddress } from './principals.js';
import { unassign } from './roles.js';

const ASSIGNMENTS = 'Microsoft.Authorization/roleAssignments';

/** @param {string} name or id @returns {Promise<View>} */
export default async function principalView(name) {
  /** @type {[Principal, Principal[], Can]} */
  const [principal, all, can] = await Promise.all([v1(`/acl/principals/${encodeURIComponent(name)}`), v1List('/acl/principals'), permissions('')]);
  const groups = all.filter(({ kind }) => kind === 'Group');
  const label = labels([...all, principal]);
  const writes = can(`${PRINCIPALS}/write`);
  const service = principal.kind === 'ServicePrincipal';
  const [roles, federation] = await Promise.all([rolesCard(principal, can), service && federationCard(principal, writes)]);
  return {
    title: principal.name,
    refreshSeconds: 15,
    content: [
      h('nav.breadcrumbs', { 'aria-label': 'Breadcrumbs' }, h('span', {}, link(href('/settings'), 'Principals')), h('span', {}, principal.name)),
      heading(label(principal.id), [KINDS[principal.kind].label, ' ', principal.disabled && badge('warn', 'disabled')],
        writes && button(principal.disabled ? 'Enable' : 'Disable', () => toggle(principal)),
        can(`${PRINCIPALS}/delete`) && button('Delete', () => remove(principal), 'danger')),
      facts({
        'Object id': principal.id, 'Client id': principal.clientId, 'Login name': principal.userName,
        'Tenant': labels(await directory('tenants'))(principal.tenant),
        'Logs in as': principal.loginName, 'OIDC provider': principal.issuerRemoved ? `${principal.issuer} (removed)` : principal.issuer,
        'Subject': principal.subject, 'Created': time(principal.created),
        'History': link(href('/activity', { caller: principal.id }), 'Activity'),
      }),
      roles, principal.kind === 'Group' && membersCard(principal, all), groupsCard(principal, groups, writes),
      service && secretsCard(principal, writes), federation,
    ],
  };
}

/** @param {Principal} group @param {Principal[]} all */
function membersCard({ members = [], issuer }, all) {
  const label = labels([...all, ...members]);
  return listCard({
    title: 'Members',
    columns: ['Name', 'Kind'],
    items: members.toSorted((a, b) => a.name.localeCompare(b.name)),
    texts: (member) => [member.name, member.id],
    row: (member) => [
      h('div.prose.wrap', {}, link(principalAddress(member.id), label(member.id)), member.disabled && badge('warn', 'disabled')),
      KINDS[member.kind].label,
    ],
    whenEmpty: h('p.hint', {}, 'No principal has been added to this group.'),
  }, issuer && h('p.hint', {}, `Whoever logs in through ${issuer} with this group in the token is a member too.`));
}

/** @param {Principal} principal */
function toggle({ id, name, disabled }) {
  const verb = disabled ? 'Enable' : 'Disable';
  confirmAction({
    title: `${verb} ${name}`,
    verb,
    command: () => cli('acl', 'principal', verb.toLowerCase(), id),
    request: () => write('PATCH', `/acl/principals/${id}`, { body: { disabled: !disabled } }),
  });
}

/** @param {Principal} principal */
function remove({ id, name }) {
  confirmAction({
    title: `Delete ${name}`,
    verb: 'Delete',
    danger: true,
    command: () => cli('acl', 'principal', 'delete', id),
    request: () => write('DELETE', `/acl/principals/${id}`),
    done: () => navigate(href('/settings')),
  });
}

/** @param {Principal} principal @param {Can} can */
async function rolesCard(principal, can) {
  if (!can(`${ASSIGNMENTS}/read`)) return card('Roles', '', notAllowed(`${ASSIGNMENTS}/read`));
  /** @type {Assignment[]} */
  const assignments = await v1List('/acl/assignments', { principal: principal.id });
  const rows = assignments.map((row) => [
    prose(row.role), h('div.prose', { title: row.scope }, scopeLabel(row.scope)), can(`${ASSIGNMENTS}/delete`) && button('Remove', () => unassign(row)),
  ]);
  return card('Roles', can(`${ASSIGNMENTS}/write`) && button('Assign role', () => assign(principal)),
    table('Roles', ['Role', 'Scope', ''], rows, empty('No roles of its own', 'It has only the roles of its groups.')));
}

/** @param {Principal} principal */
async function assign({ id, name }) {
  /** @type {{name: string}[]} */
  const roles = await v1List('/acl/roles');
  const subscription = `/subscriptions/${param('subscription')}`;
  confirmAction({
    title: `Assign a role to ${name}`,
    text: 'The scope is GALLERY, GALLERY/IMAGE, GALLERY/IMAGE/CHANNEL, a resource id, or / for the whole cluster.',
    verb: 'Assign',
    fields: fieldRow(selectField('Role', 'role', roles.map((role) => role.name).sort(), 'Reader'),
      optionalField('Scope', 'scope', { placeholder: 'The selected subscription' })),
    command: ({ role, scope }) => cli('acl', 'role', 'assign', role, id, '--scope', scope || subscription),
    request: ({ role, scope }) => write('POST', '/acl/assignments', { body: { principal: id, role, scope: scope || subscription } }),
  });
}

/** @param {Principal} principal @param {Principal[]} groups @param {boolean} writes */
function groupsCard({ id, name, tenant, groups: joined = [] }, groups, writes) {
  const path = (/** @type {string} */ group) => `/acl/principals/${id}/groups/${group}`;
  const others = groups.filter((group) => group.tenant === tenant && group.id !== id && !joined.includes(group.id));
  const join = () => confirmAction({
    title: `Add ${name} to a group`,
    verb: 'Add',
    fields: selectField('Group', 'group', others.map((group) => [group.id, group.name])),
    command: ({ group }) => cli('acl', 'group', 'add', group, id),
    request: ({ group }) => write('PUT', path(group)),
  });
  const leave = (/** @type {Principal} */ group) => confirmAction({
    title: `Remove ${name} from ${group.name}`,
    verb: 'Remove',
    danger: true,
    command: () => cli('acl', 'group', 'remove', group.id, id),
    request: () => write('DELETE', path(group.id)),
  });
  const label = labels(groups);
  const rows = groups.filter((group) => joined.includes(group.id))
    .map((group) => [prose(link(principalAddress(group.id), label(group.id))), writes && button('Remove', () => leave(group))]);
  return card('Groups', writes && others.length > 0 && button('Add to group', join),
    table('Groups', ['Group', ''], rows, h('p.hint', {}, 'Not a member of any group.')));
}
