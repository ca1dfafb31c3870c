// How a service principal logs in: client secrets and federated credentials.
import { v1List } from '../lib/api.js';
import { confirmAction, shownOnce } from '../lib/dialog.js';
import { h } from '../lib/dom.js';
import { fieldRow, optionalField, periodField, textField } from '../lib/forms.js';
import { cli } from '../lib/session.js';
import { button, card, prose, table, time } from '../lib/widgets.js';
import { write } from '../lib/writes.js';

/** @param {Principal} principal @param {boolean} writes */
export function secretsCard({ id, name: owner, clientId, secrets = [] }, writes) {
  const path = `/acl/principals/${id}/secrets`;
  const add = () => confirmAction({
    title: `New client secret of ${owner}`,
    verb: 'Create',
    fields: fieldRow(optionalField('Name', 'name'), periodField('Lifetime', 'ttl', { value: '90d', required: true })),
    command: ({ name, ttl }) => cli('acl', 'principal', 'secret', 'add', id, name && `--name=${name}`, `--ttl=${ttl}`),
    request: (body) => write('POST', path, { body }),
    done: (/** @type {ClientSecret} */ { secret }) => shownOnce({ 'Client id': clientId, 'Client secret': secret }),
  });
  const remove = (/** @type {ClientSecret} */ secret) => confirmAction({
    title: `Remove the client secret ${secret.name ?? `${secret.hint}…`}`,
    verb: 'Remove',
    danger: true,
    command: () => cli('acl', 'principal', 'secret', 'remove', id, secret.id),
    request: () => write('DELETE', `${path}/${secret.id}`),
  });
  const rows = secrets.map((secret) => [
    prose(secret.name ?? 'Unnamed'), `${secret.hint}…`, secret.expires ? time(secret.expires) : 'Never', writes && button('Remove', () => remove(secret)),
  ]);
  return card('Client secrets', writes && button('New secret', add),
    table('Client secrets', ['Name', 'Starts with', 'Expires', ''], rows, h('p.hint', {}, 'No client secrets.')));
}

/** @param {Principal} principal @param {boolean} writes */
export async function federationCard({ id, name: owner }, writes) {
  const path = `/acl/principals/${id}/federated-credentials`;
  /** @type {FederatedCredential[]} */
  const credentials = await v1List(path);
  const add = () => confirmAction({
    title: `Let a CI job log in as ${owner}`,
    text: 'The claims of the job’s OIDC token must equal these values.',
    verb: 'Add',
    fields: [
      textField('Name', 'name'),
      textField('Issuer', 'issuer', { type: 'url', placeholder: 'https://token.actions.githubusercontent.com' }),
      textField('Subject', 'subject', { placeholder: 'repo:ORG/REPO:ref:refs/heads/main' }),
      textField('Audience', 'audience', { value: 'api://AzureADTokenExchange' }),
    ],
    command: ({ name, ...claims }) => cli('acl', 'principal', 'federation', 'add', id, name || 'NAME',
      ...Object.entries(claims).map(([flag, text]) => `--${flag}=${text || flag.toUpperCase()}`)),
    request: ({ name, ...body }) => write('PUT', `${path}/${encodeURIComponent(name)}`, { onlyNew: true, body }),
  });
  const remove = (/** @type {string} */ name) => confirmAction({
    title: `Remove the federated credential ${name}`,
    verb: 'Remove',
    danger: true,
    command: () => cli('acl', 'principal', 'federation', 'remove', id, name),
    request: () => write('DELETE', `${path}/${encodeURIComponent(name)}`),
  });
  const rows = credentials.map(({ name, issuer, subject, audience }) =>
    [prose(name), prose(issuer), prose(subject), prose(audience), writes && button('Remove', () => remove(name))]);
  return card('Federated credentials', writes && button('Add credential', add),
    table('Federated credentials', ['Name', 'Issuer', 'Subject', 'Audience', ''], rows,
      h('p.hint', {}, 'With a federated credential, a CI job logs in without a stored secret.')));
}
