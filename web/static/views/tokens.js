import { v1List } from '../lib/api.js';
import { confirmAction, shownOnce } from '../lib/dialog.js';
import { h } from '../lib/dom.js';
import { periodField, selectField, textField } from '../lib/forms.js';
import { labels } from '../lib/labels.js';
import { listCard } from '../lib/paging.js';
import { cli, session } from '../lib/session.js';
import { badge, button, empty, prose, time } from '../lib/widgets.js';
import { write } from '../lib/writes.js';
import { settingsView } from './settings.js';

const TYPE = 'Loggia.Identity/tokens';

export default () => settingsView('Tokens', `${TYPE}/read`, async (can) => {
  /** @type {[Token[], Principal[]]} */
  const [tokens, principals] = await Promise.all([v1List('/tokens'), can('Loggia.Identity/principals/read') ? v1List('/acl/principals') : []]);
  const label = labels(principals);
  const tokenLabel = labels(tokens);
  const actsAs = (/** @type {Token} */ { principal }) => (principal ? label(principal) : 'Operator (all rights)');
  return listCard({
    title: 'Tokens',
    columns: ['Name', 'Acts as', 'Created', 'Expires', ''],
    items: tokens.sort((a, b) => b.created.localeCompare(a.created)),
    texts: (token) => [token.name, token.id, actsAs(token)],
    row: (token) => [
      h('div.prose.wrap', { title: token.id }, tokenLabel(token.id), token.obstacle && badge('warn', token.obstacle)),
      prose(actsAs(token)), time(token.created), token.expires ? time(token.expires) : 'Never',
      can(`${TYPE}/delete`) && button('Revoke', () => revoke(token), 'danger'),
    ],
    actions: can(`${TYPE}/write`) && button('New token', () => create(principals), 'primary'),
    whenEmpty: empty('No tokens', 'A token lets a script or a person act as a principal.'),
  });
});

/** @param {Principal[]} principals */
function create(principals) {
  /** @type {[string, string][]} */
  const others = principals.filter(({ kind, disabled }) => kind !== 'Group' && !disabled).map(({ id, name }) => [id, name]);
  confirmAction({
    title: 'New access token',
    text: 'Whoever has the token has all rights of the principal that it acts as.',
    verb: 'Create',
    fields: [
      textField('Name', 'name'),
      selectField('Acts as', 'principal', [['', `You (${session.user?.name})`], ...others]),
      periodField('Lifetime (empty: does not expire)', 'ttl', { value: '30d' }),
    ],
    command: ({ name, principal, ttl }) => cli('token', 'create', name || 'NAME', principal && `--principal=${principal}`, ttl && `--ttl=${ttl}`),
    request: ({ name, principal, ttl }) => write('POST', '/tokens', { body: { name, principal: principal || undefined, ttl: ttl || undefined } }),
    done: (/** @type {Token} */ { secret }) => shownOnce({ Token: secret }),
  });
}

/** @param {Token} token */
function revoke({ id, name }) {
  confirmAction({
    title: `Revoke the token ${name}`,
    verb: 'Revoke',
    danger: true,
    command: () => cli('token', 'delete', id),
    request: () => write('DELETE', `/tokens/${id}`),
  });
}
