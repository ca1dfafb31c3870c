import { v1 } from '../lib/api.js';
import { h } from '../lib/dom.js';
import { filterMenu, searchBox } from '../lib/forms.js';
import { directory, labels, scopeLabel } from '../lib/labels.js';
import { param, withParams } from '../lib/route.js';
import { cli } from '../lib/session.js';
import { badge, card, copyable, detail, empty, heading, link, table, time } from '../lib/widgets.js';

/** @type {Record<string, Tone>} */
const TONES = { Succeeded: 'ok', Failed: 'bad', Accepted: 'info' };

/** @returns {Promise<View>} */
export default async function activity() {
  const filters = Object.fromEntries(['scope', 'caller', 'status', 'category'].map((name) => [name, param(name).trim()]));
  const hours = Number(param('hours'));
  const since = hours > 0 ? new Date(Date.now() - hours * 3_600_000).toISOString() : '';
  /** @type {List<ActivityEvent> & {next?: number}} */
  const { value, next } = await v1('/activity', { params: { ...filters, since, before: param('before'), limit: 50 } });
  // The log has the order of arrival, and nodes report downloads and denied requests a little later.
  const events = (value ?? []).sort((a, b) => Date.parse(b.time) - Date.parse(a.time));
  const label = labels(await directory('principals'));
  const resourceLabel = (/** @type {string} */ id) => scopeLabel(id).replace(/(?<=^principals\/)[^/]+/, label);
  const controls = [
    filterMenu('Period', 'hours', [['', 'Any time'], ['1', 'Last hour'], ['24', 'Last day'], ['168', 'Last 7 days'], ['720', 'Last 30 days']]),
    filterMenu('Category', 'category',
      [['', 'Any category'], ['Administrative', 'Changes'], ['Security', 'Denied requests'], ['DataAccess', 'Downloads'],
        ['Alert', 'Alerts'], ['ResourceHealth', 'Switches of hosts']]),
    filterMenu('Status', 'status', [['', 'Any status'], ...Object.keys(TONES)]),
    searchBox('Caller (full name or id)', 'caller'),
  ];
  return {
    title: 'Activity',
    refreshSeconds: 15,
    content: [
      heading('Activity', filters.scope
        ? [`Events of ${resourceLabel(filters.scope)}. `, link(withParams({ scope: '', before: '' }), 'Show all resources')]
        : 'Changes, downloads and denied requests in all subscriptions that you can read.'),
      card('Events', controls,
        table('Events', ['Time', 'Operation', 'Resource', 'Caller', 'Status'], events.map((event) => eventRow(event, resourceLabel)),
          empty('No events on this page', next ? 'Older events may match.' : 'Remove a filter or choose a longer period.')),
        (next || param('before')) && h('nav.pager', { 'aria-label': 'Pages' },
          param('before') && link(withParams({ before: '' }), 'Newest'), next && link(withParams({ before: next }), 'Older')),
        copyable(cli('activity', ...Object.entries(filters).map(([name, text]) => text && `--${name}=${text}`),
          since && `--since=${hours}h`))),
    ],
  };
}

/** @param {ActivityEvent} event @param {(id: string) => string} resourceLabel */
function eventRow({ operation, resourceId, status, ...event }, resourceLabel) {
  return [
    time(event.time),
    h('div.prose', { title: operation }, describe(operation, event.note)),
    h('div.prose', { title: resourceId }, link(withParams({ scope: resourceId, before: '' }), resourceLabel(resourceId))),
    [h('div.prose', {}, event.callerName ?? event.caller ?? '–'), detail(event.address)],
    [badge(TONES[status], status), event.count > 1 && ` × ${event.count}`, detail(event.code)],
  ];
}

/** Operations whose names are not a type and a verb. @type {Record<string, string>} */
const OPERATIONS = {
  'Loggia.Identity/authenticate/action': 'Log in',
  'Loggia.Cluster/backups/action': 'Back up or recover',
  'Loggia.Cluster/activity/drop/action': 'Requests left out of the log',
  'Loggia.Cluster/collections/switch/action': 'Turn garbage collection on or off',
  'Loggia.Cluster/collections/write': 'Run garbage collection',
  'Loggia.Cluster/downloads/resume/action': 'Resume downloads',
  'Loggia.Cluster/members/join/action': 'Node joined',
  'Loggia.Cluster/problems/open/action': 'Problem began',
  'Loggia.Cluster/problems/resolve/action': 'Problem ended',
  'Loggia.Cluster/regions/readBack/action': 'Read back replicas',
  'Loggia.Cluster/replications/fail/action': 'Replication failed',
  'Loggia.Cluster/replications/recover/action': 'Replication recovered',
  'Loggia.Identity/principals/setMembership/action': 'Change group membership',
  'Microsoft.Compute/disks/beginGetAccess/action': 'Grant SAS URL',
  'Microsoft.Compute/disks/endGetAccess/action': 'Revoke SAS URL',
  'Microsoft.Compute/snapshots/beginGetAccess/action': 'Grant SAS URL',
  'Microsoft.Compute/snapshots/endGetAccess/action': 'Revoke SAS URL',
  'Loggia.Fleet/hosts/switch/action': 'Host switched',
  'Microsoft.Insights/eventtypes/values/read': 'Read activity log',
};

/** Azure has one operation for creating and editing; the note tells them apart. @param {string} operation */
function describe(operation, fullNote = '') {
  const note = fullNote.replace(/^.*?(?=reason: |$)/s, (details) => details.replace(/(") \([0-9a-f-]{36}\)|; disk [0-9a-f]{64}/g, '$1'));
  if (OPERATIONS[operation]) return [OPERATIONS[operation], detail(note)];
  const [type, verb] = operation.replace(/\/action$/, '').split('/').slice(-2);
  const [, step] = /(?:^|; )rollout of \S+ (started|paused|halted|promoted|resumed|aborted)/.exec(note) ?? [];
  if (type === 'channels' && step) return [`Rollout ${step}`, detail(note)];
  const [, noted, rest] = /^(publish|create|edit|restore|disable|enable)\b[:;]? ?(.*)$/s.exec(note) ?? [];
  const action = verb === 'write' && noted ? noted : type === 'versions' && verb === 'read' ? 'download' : verb;
  const noun = type.includes('.') ? '' : type.replace(/ies$/, 'y').replace(/([^s])s$/, '$1'); // a provider's name has a dot
  const text = verb && `${words(action)}${noun && /[A-Z]/.test(action) ? ' for' : ''} ${words(noun)}`.trim();
  return [text ? text[0].toUpperCase() + text.slice(1) : operation, detail(action === noted ? rest : note)];
}

/** @param {string} name in camel case */
const words = (name) => name.replace(/[A-Z]/g, (letter) => ` ${letter.toLowerCase()}`).replace(/\burl/, 'URL').trim();
