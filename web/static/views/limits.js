import { regionNames, v1List } from '../lib/api.js';
import { confirmAction } from '../lib/dialog.js';
import { h } from '../lib/dom.js';
import { checkbox, fieldRow, selectField, textField } from '../lib/forms.js';
import { listCard } from '../lib/paging.js';
import { cli } from '../lib/session.js';
import { button, detail, empty, prose, time } from '../lib/widgets.js';
import { write } from '../lib/writes.js';
import { settingsView } from './settings.js';

const TYPE = 'Loggia.Cluster/limits';

/** @typedef {Pick<Limit, 'from' | 'to' | 'fromNode' | 'toNode'>} LimitKey */

/** @param {string} [region] @param {string} [node] */
const endpoint = (region, node) => (node ? `node ${node}` : region ?? 'any region');

/** @param {LimitKey} limit */
const keyOf = ({ from, to, fromNode, toNode }) => ({ from, to, fromNode, toNode });

/** @param {LimitKey} limit */
const keyFlags = (limit) => Object.entries(keyOf(limit)).map(([name, value = '']) => value && `--${name.replace('Node', '-node')}=${value}`);

/** @param {LimitKey} limit */
const linkName = ({ from, to, fromNode, toNode }) => `${endpoint(from, fromNode)} → ${endpoint(to, toNode)}`;

export default () => settingsView('Bandwidth limits', `${TYPE}/read`, async (can) => {
  /** @type {Limit[]} */
  const limits = await v1List('/limits');
  return listCard({
    title: 'Bandwidth limits',
    columns: ['Traffic', 'Limit', 'Set', ''],
    items: limits,
    texts: (limit) => [linkName(limit)],
    row: (limit) => [
      prose(linkName(limit)), limit.rate, [time(limit.updated), detail(limit.by)],
      h('div.actions', {}, can(`${TYPE}/write`) && button('Edit', () => set(limit)), can(`${TYPE}/delete`) && button('Remove', () => remove(limit), 'danger')),
    ],
    actions: can(`${TYPE}/write`) && button('New limit', () => set(), 'primary'),
    whenEmpty: empty('No bandwidth limits', 'Replication uses all the bandwidth that it can get.'),
  });
});

/** @param {Limit} [limit] */
async function set(limit) {
  /** @type {import('../lib/forms.js').Options} */
  const regions = [['', 'Any region'], ...(limit ? [] : await regionNames())];
  confirmAction({
    title: limit ? `Limit ${linkName(limit)}` : 'New bandwidth limit',
    text: 'All replication on this route shares the limit, also transfers that are running.',
    verb: 'Save',
    fields: [
      !limit && fieldRow(selectField('From', 'from', regions), selectField('To', 'to', regions)),
      textField('Rate', 'rate', { placeholder: 'such as 100Mbit/s or 12.5MB/s', value: limit?.rate.replace(' ', '') }),
      !limit && checkbox('Replace the limit that this route already has', 'replace'),
    ],
    command: ({ rate, ...key }) => cli('limit', 'set', rate || 'RATE', ...keyFlags(limit ?? key)),
    request: ({ rate, replace, ...key }) => write('PUT', '/limits', { onlyNew: !limit && !replace, body: { ...keyOf(limit ?? key), rate } }),
  });
}

/** @param {Limit} limit */
function remove(limit) {
  confirmAction({
    title: `Remove the limit on ${linkName(limit)}`,
    verb: 'Remove',
    danger: true,
    command: () => cli('limit', 'remove', ...keyFlags(limit)),
    request: () => write('DELETE', '/limits', { params: keyOf(limit) }),
  });
}
