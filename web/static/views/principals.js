import { v1List } from '../lib/api.js';
import { confirmAction } from '../lib/dialog.js';
import { h } from '../lib/dom.js';
import { fieldRow, moreOptions, optionalField, selectField, textField } from '../lib/forms.js';
import { labels } from '../lib/labels.js';
import { listCard } from '../lib/paging.js';
import { href, navigate } from '../lib/route.js';
import { cli } from '../lib/session.js';
import { badge, button, detail, empty, link, prose, time } from '../lib/widgets.js';
import { write } from '../lib/writes.js';
import { settingsView } from './settings.js';

export const PRINCIPALS = 'Loggia.Identity/principals';

/** @type {Record<string, {label: string, flag: string}>} */
export const KINDS = {
  ServicePrincipal: { label: 'Service principal', flag: 'service' },
  User: { label: 'User', flag: 'user' },
  Group: { label: 'Group', flag: 'group' },
};

/** @param {string} id */
export const principalAddress = (id) => href(`/settings/principals/${id}`);

export default () => settingsView('Principals', `${PRINCIPALS}/read`, async (can) => {
  /** @type {Principal[]} */
  const principals = await v1List('/acl/principals');
  const label = labels(principals);
  return listCard({
    title: 'Principals',
    columns: ['Name', 'Kind', 'Login', 'Created'],
    items: principals.sort((a, b) => a.name.localeCompare(b.name)),
    texts: ({ name, id, kind, clientId, userName, loginName }) => [name, id, KINDS[kind].label, clientId, userName, loginName],
    row: ({ id, kind, disabled, clientId, userName, loginName, issuer, issuerRemoved, created }) => [
      h('div.prose.wrap', {}, link(principalAddress(id), label(id)), disabled && badge('warn', 'disabled')), KINDS[kind].label,
      [prose(clientId ? `Client id ${clientId}` : loginName ?? userName), issuer && detail(issuerRemoved ? 'its provider was removed' : `through ${issuer}`)], time(created),
    ],
    actions: can(`${PRINCIPALS}/write`) && button('New principal', create, 'primary'),
    whenEmpty: empty('No principals', 'Create a service principal for a pipeline, or a user for a person.'),
  });
});

function create() {
  confirmAction({
    title: 'New principal',
    text: 'It has no rights until you assign a role to it, or to one of its groups.',
    verb: 'Create',
    fields: [
      fieldRow(textField('Name', 'name'), selectField('Kind', 'kind', Object.entries(KINDS).map(([kind, { label }]) => [kind, label]))),
      moreOptions(optionalField('Login name of a user', 'userName'),
        fieldRow(optionalField('OIDC provider of a user or group', 'issuer'), optionalField('Subject at that provider', 'subject')),
        optionalField('Tenant', 'tenant', { placeholder: 'Your own' })),
    ],
    command: ({ name, kind, userName, issuer, subject, tenant }) => cli('acl', 'principal', 'create', name || 'NAME', `--kind=${KINDS[kind].flag}`,
      kind === 'ServicePrincipal' && '--secret=false',
      ...Object.entries({ 'user-name': userName, issuer, subject, tenant }).map(([flag, text]) => text && `--${flag}=${text}`)),
    request: (values) => write('POST', '/acl/principals', { body: { ...values, tenant: values.tenant || undefined } }),
    done: (/** @type {Principal} */ { id }) => navigate(principalAddress(id)),
  });
}
