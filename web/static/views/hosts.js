import { ApiError, v1, v1List } from '../lib/api.js';
import { h } from '../lib/dom.js';
import { ago, count, displayPath, number } from '../lib/format.js';
import { filterMenu, searchBox } from '../lib/forms.js';
import { permissions } from '../lib/permissions.js';
import { hostPath, href, param, withParams } from '../lib/route.js';
import { cli } from '../lib/session.js';
import { badge, button, card, copyable, detail, empty, heading, link, notAllowed, notice, prose, table, tiles } from '../lib/widgets.js';
import { HOSTS } from './host-actions.js';
import { addHost } from './host-join.js';
import { hostStateView, splitFailure } from './host-progress.js';

const PAGE_SIZE = 25;
const MAX_ROW_IMAGES = 3;
const MAX_ROW_LABELS = 4;
const MAX_ROW_ERROR = 120;
const STATE_ORDER = /** @type {const} */ (['failed', 'offline', 'updating', 'new', 'ready']);

/** @param {Host} host */
export function lastContact({ lastContact: last, lastContactUncertain }) {
  if (lastContactUncertain) return h('span', { title: `${last} or later. The current leader has not heard from it yet.` }, 'Unknown');
  return last ? h('time', { datetime: last, title: last }, ago(last)) : 'Never';
}

/** Each label links to the hosts that have it. @param {Host} host */
export const labelLinks = ({ labels = {} }) =>
  Object.entries(labels).map(([key, value]) => h('a.tag', { href: href('/hosts', { label: `${key}=${value}` }) }, `${key}=${value}`));

/** @returns {Promise<View>} */
export default async function hostsView() {
  const writes = param('subscription') && (await permissions(`/subscriptions/${param('subscription')}`))(`${HOSTS}/write`);
  const add = writes && button('Add host', addHost, 'primary');
  const view = (/** @type {Child} */ content) =>
    ({ title: 'Hosts', content: [heading('Hosts', 'Machines whose agent installs the releases of this subscription.', add), content] });
  try {
    if (param('subscription')) return view(await hostList());
  } catch (error) {
    if (!(error instanceof ApiError && error.status === 403)) throw error;
  }
  return { ...view(h('div.card', {}, notAllowed(`${HOSTS}/read in this subscription`))), refused: true };
}

async function hostList() {
  const label = param('label').trim().split(/[\s,]+(?=[\w./-]+=)/).filter(Boolean); // a value may have spaces and commas
  const filters = { search: param('q').trim(), state: param('state'), image: param('image'), label };
  const filtered = Object.values(filters).some((value) => value.length > 0);
  /** @type {[HostList | ApiError, Rollout[]]} */
  const [result, rollouts] = await Promise.all([hostPage(filters).catch(refusedFilter), v1List('/rollouts')]);
  const list = result instanceof ApiError ? undefined : result;
  if (list?.counts.total === 0 && !filtered) return h('div.card', {}, noHosts());

  const clear = link(href('/hosts'), 'Clear the filters');
  const none = empty(result instanceof ApiError ? result.message : 'No hosts match', clear);
  const matching = Math.max(list?.counts[/** @type {keyof HostCounts} */ (filters.state || 'total')] ?? 0, list?.value?.length ?? 0);
  return [
    summary(list?.counts),
    card(count(matching, 'host'), controls(rollouts),
      table('Hosts', ['Host', 'State', 'Images', 'Last contact'], (list?.value ?? []).map(hostRow), none),
      (list?.next || param('after')) && h('nav.pager', { 'aria-label': 'Pages' },
        param('after') && link(withParams({ after: '' }), 'First'), list?.next && link(withParams({ after: list.next }), 'Next'))),
  ];
}

/**
 * The node sorts by name. To put failed hosts first, this reads one state after the other, and its cursor is STATE/NAME.
 * @param {Params} filters @returns {Promise<HostList>}
 */
async function hostPage(filters) {
  /** @type {(params: Params) => Promise<HostList>} */
  const read = (params) => v1('/hosts', { params: { ...filters, limit: PAGE_SIZE, ...params } });
  if (filters.state) return read({ after: param('after') });
  const [from, after] = param('after').split('/');
  const [first, ...later] = STATE_ORDER.slice(Math.max(0, STATE_ORDER.findIndex((state) => state === from)));
  const page = await read({ state: first, after });
  const value = page.value ?? [];
  let next = page.next && `${first}/${page.next}`;
  for (const state of later.filter((name) => page.counts[name] > 0)) {
    if (value.length === PAGE_SIZE) next ??= `${state}/`;
    if (next) break;
    const more = await read({ state, limit: PAGE_SIZE - value.length });
    value.push(...(more.value ?? []).filter(({ name }) => !value.some((host) => host.name === name))); // its state may just have changed
    next = more.next && `${state}/${more.next}`;
  }
  return { value, next, counts: page.counts };
}

/** A filter that is half typed must not replace the page with an error. @param {unknown} error */
function refusedFilter(error) {
  if (error instanceof ApiError && [400, 404].includes(error.status)) return error;
  throw error;
}

function noHosts() {
  return h('div.empty', {}, h('strong', {}, 'No hosts yet'),
    h('p', {}, 'Press Add host, or create a join token at a terminal. Both give you a command to paste on the host.'),
    copyable(cli('host', 'join-token', '--scope', 'GALLERY')));
}

/** @param {Rollout[]} rollouts */
function controls(rollouts) {
  const images = new Set([...rollouts.flatMap(({ follow }) => [follow.replace(/\/[^/]*$/, ''), follow]), param('image')]);
  return [
    filterMenu('State', 'state', [['', 'Any state'], ['ready', 'Ready'], ['updating', 'Updating'], ['failed', 'Failed'], ['offline', 'Offline'],
      ['new', 'New'], ['pinned', 'Pinned'], ['revoked', 'Revoked version'], ['duplicate', 'Duplicate credential'], ['away', 'Outside its region']]),
    filterMenu('Image', 'image', [['', 'Any image'],
      ...[...images].filter(Boolean).map((name) => /** @type {[string, string]} */ ([name, displayPath(name.split('/'))]))]),
    searchBox('Label=value', 'label'), searchBox('Filter by name'),
  ];
}

/** The counts follow all filters except the state. @param {HostCounts} [counts] */
function summary(counts) {
  const { offline, offlineReady = 0, revoked = 0, duplicate = 0, away = 0, awaitingRollout = 0 } = counts ?? {};
  const only = (/** @type {string} */ state, /** @type {string} */ text) => link(withParams({ state, after: '' }), text);
  const total = (/** @type {keyof HostCounts} */ state) => (counts ? only(state, number(counts[state] ?? 0)) : '–');
  return [
    tiles(
      ['Failed', h(counts?.failed ? 'span.failure' : 'span', {}, total('failed')), 'Cannot get or install the release'],
      ['Ready', total('ready'), awaitingRollout ? `${number(awaitingRollout)} on the old version until a rollout reaches them` : 'Have the release'],
      ['Updating', total('updating'), 'Do not have it yet'],
      ['Offline', total('offline'), offline ? `${number(offlineReady)} with the release` : 'No recent contact'],
      ['New', total('new'), 'No contact yet']),
    h('div.stack', {},
      revoked > 0 && notice('bad', only('revoked', `${count(revoked, 'host')} with a revoked version`)),
      away > 0 && notice('warn', only('away', `${count(away, 'host')} downloading from another region`)),
      duplicate > 0 && notice('warn', only('duplicate', `${count(duplicate, 'credential')} in use on several machines`))),
  ];
}

/** A user who may only move an image’s channels gets hosts without an etag, and cannot open them. @param {Host} host */
function hostRow(host) {
  const labels = labelLinks(host);
  const urgency = (/** @type {HostImage} */ { follow, state, revoked }) =>
    4 * Number(`${follow}/`.startsWith(`${param('image').replace(/\/[\d.]+$/, '')}/`)) + 2 * Number(state === 'failed') + Number(Boolean(revoked));
  const images = (host.images ?? []).toSorted((a, b) => urgency(b) - urgency(a));
  const error = images.map(shortError).find(Boolean);
  return [
    [prose(host.etag ? link(href(hostPath(host.name)), host.name) : host.name),
      labels.length > 0 && h('div.prose', {}, labels.slice(0, MAX_ROW_LABELS), labels.length > MAX_ROW_LABELS &&
        h('span.detail', {}, `+${labels.length - MAX_ROW_LABELS}`))],
    [hostStateView(host.state, images), host.duplicate && h('div', {}, badge('warn', 'duplicate credential')),
      error && detail(error)],
    [images.slice(0, MAX_ROW_IMAGES).map(imageLine), !images.length && detail('None reported'),
      images.length > MAX_ROW_IMAGES && detail(`and ${images.length - MAX_ROW_IMAGES} more`)],
    [lastContact(host), host.region && detail(`in ${host.region}`), host.servedFrom && badge('warn', `downloads from ${host.servedFrom}`)],
  ];
}

/** Keeps the end, which says most. @param {HostImage} image */
function shortError({ obstacle, error = '', errorCode }) {
  if (errorCode === 'check' && !obstacle) return splitFailure(error).summary;
  const text = obstacle ?? error;
  return text.length > MAX_ROW_ERROR ? `${text.slice(0, MAX_ROW_ERROR / 2)} … ${text.slice(-MAX_ROW_ERROR / 2)}` : text;
}

/** @param {HostImage} image */
function imageLine({ follow, current, wanted, unreleased, revoked, pinned, wave, awaitsRollout, window: hours }) {
  return h('div.prose.wrap', {}, h('span.detail', {}, displayPath(follow.split('/'))),
    h('span', {}, current ?? 'none', wanted && wanted !== current && ` → ${wanted}`), revoked && badge('bad', `revoked ${revoked.join(', ')}`),
    pinned && badge('warn', 'pinned'), wave && badge('info', `wave ${wave}`), hours && badge('plain', `waits for ${hours}`),
    awaitsRollout && badge('plain', `awaits ${awaitsRollout}`), unreleased && badge('warn', 'nothing released'));
}
