import { ApiError, v1, v1List } from '../lib/api.js';
import { h } from '../lib/dom.js';
import { ago, count, displayPath, number } from '../lib/format.js';
import { filterMenu, searchBox } from '../lib/forms.js';
import { href, param, withParams } from '../lib/route.js';
import { cli } from '../lib/session.js';
import { badge, card, copyable, detail, empty, heading, link, notAllowed, notice, prose, table, tiles } from '../lib/widgets.js';

export const HOSTS = 'Loggia.Fleet/hosts';
const PAGE_SIZE = 25;
const MAX_ROW_IMAGES = 3;
const MAX_ROW_LABELS = 4;
const MAX_ROW_ERROR = 120;

/** @type {Record<string, Tone>} */
const TONES = { ready: 'ok', updating: 'info', failed: 'bad', offline: 'plain', new: 'plain' };

/** @param {string} state */
export const stateView = (state) => h(`span.state.${TONES[state] ?? 'plain'}`, {}, state[0].toUpperCase() + state.slice(1));

/** @param {Host} host */
export const lastContact = ({ lastContact: last }) => (last ? h('time', { datetime: last, title: last }, ago(last)) : 'Never');

/** Each label links to the hosts that have it. @param {Host} host */
export const labelLinks = ({ labels = {} }) =>
  Object.entries(labels).map(([key, value]) => h('a.tag', { href: href('/hosts', { label: `${key}=${value}` }) }, `${key}=${value}`));

/** @returns {Promise<View>} */
export default async function hostsView() {
  const view = (/** @type {Child} */ content) =>
    ({ title: 'Hosts', content: [heading('Hosts', 'Machines whose agent installs the releases of this subscription.'), content] });
  try {
    if (param('subscription')) return view(await hostList());
  } catch (error) {
    if (!(error instanceof ApiError && error.status === 403)) throw error;
  }
  // Each retry would add to the activity log.
  return { ...view(h('div.card', {}, notAllowed(`${HOSTS}/read in this subscription`))), refreshSeconds: 3600 };
}

async function hostList() {
  const label = param('label').trim().split(/[\s,]+(?=[\w./-]+=)/).filter(Boolean); // a value may have spaces and commas
  const filters = { search: param('q').trim(), state: param('state'), image: param('image'), label };
  const filtered = Object.values(filters).some((value) => value.length > 0);
  /** @type {[HostList | ApiError, Rollout[]]} */
  const [result, rollouts] = await Promise.all([
    v1('/hosts', { params: { ...filters, after: param('after'), limit: PAGE_SIZE } }).catch(refusedFilter), v1List('/rollouts'),
  ]);
  const list = result instanceof ApiError ? undefined : result;
  if (list?.counts.total === 0 && !filtered) return h('div.card', {}, noHosts());

  const clear = link(href('/hosts'), 'Clear the filters');
  const none = empty(result instanceof ApiError ? result.message : 'No hosts match', clear);
  const matching = list && (list.counts[/** @type {keyof HostCounts} */ (filters.state)] ?? list.counts.total);
  return [
    summary(list?.counts),
    card(count(matching ?? 0, 'host'), controls(rollouts),
      table('Hosts', ['Host', 'State', 'Images', 'Last contact'], (list?.value ?? []).map(hostRow), none),
      (list?.next || param('after')) && h('nav.pager', { 'aria-label': 'Pages' },
        param('after') && link(withParams({ after: '' }), 'First'), list?.next && link(withParams({ after: list.next }), 'Next'))),
  ];
}

/** A filter that is half typed must not replace the page with an error. @param {unknown} error */
function refusedFilter(error) {
  if (error instanceof ApiError && [400, 404].includes(error.status)) return error;
  throw error;
}

function noHosts() {
  return h('div.empty', {}, h('strong', {}, 'No hosts yet'),
    h('p', {}, 'Add a host, list the images that it follows in its host.yaml, and start the agent there.'),
    copyable(`${cli('host', 'add', 'berlin-1', '--scope', 'GALLERY', '--label', 'site=berlin')} >host.yaml`),
    copyable('loggia agent --config host.yaml'));
}

/** @param {Rollout[]} rollouts */
function controls(rollouts) {
  const images = new Set([...rollouts.flatMap(({ follow }) => [follow.replace(/\/[^/]*$/, ''), follow]), param('image')]);
  return [
    filterMenu('State', 'state', [['', 'Any state'], ['ready', 'Ready'], ['updating', 'Updating'], ['failed', 'Failed'], ['offline', 'Offline'],
      ['new', 'New'], ['revoked', 'Revoked version'], ['duplicate', 'Duplicate credential']]),
    filterMenu('Image', 'image', [['', 'Any image'],
      ...[...images].filter(Boolean).map((name) => /** @type {[string, string]} */ ([name, displayPath(name.split('/'))]))]),
    searchBox('Label=value', 'label'), searchBox('Filter by name'),
  ];
}

/** The counts follow all filters except the state. @param {HostCounts} [counts] */
function summary(counts) {
  const { offline, offlineReady = 0, revoked = 0, duplicate = 0 } = counts ?? {};
  const only = (/** @type {string} */ state, /** @type {string} */ text) => link(withParams({ state, after: '' }), text);
  const total = (/** @type {keyof HostCounts} */ state) => (counts ? only(state, number(counts[state])) : '–');
  return [
    tiles(
      ['Ready', total('ready'), 'Have the release'],
      ['Updating', total('updating'), 'Do not have it yet'],
      ['Failed', total('failed'), 'Cannot get or install it'],
      ['Offline', total('offline'), offline ? `${number(offlineReady)} with the release` : 'No recent contact'],
      ['New', total('new'), 'No contact yet']),
    h('div.stack', {},
      revoked > 0 && notice('bad', only('revoked', `${count(revoked, 'host')} with a revoked version`)),
      duplicate > 0 && notice('warn', only('duplicate', `${count(duplicate, 'credential')} in use on several machines`))),
  ];
}

/** A user who may only move an image’s channels gets hosts without an etag, and cannot open them. @param {Host} host */
function hostRow(host) {
  const labels = labelLinks(host);
  const urgency = (/** @type {HostImage} */ { follow, state, revoked }) =>
    4 * Number(`${follow}/`.startsWith(`${param('image').replace(/\/[\d.]+$/, '')}/`)) + 2 * Number(state === 'failed') + Number(Boolean(revoked));
  const images = (host.images ?? []).toSorted((a, b) => urgency(b) - urgency(a));
  const error = images.map((image) => image.obstacle ?? image.error).find(Boolean) ?? '';
  return [
    [prose(host.etag ? link(href(`/hosts/${encodeURIComponent(host.name)}`), host.name) : host.name),
      labels.length > 0 && h('div.prose', {}, labels.slice(0, MAX_ROW_LABELS), labels.length > MAX_ROW_LABELS &&
        h('span.detail', {}, `+${labels.length - MAX_ROW_LABELS}`))],
    [stateView(host.state), host.duplicate && h('div', {}, badge('warn', 'duplicate credential')),
      error && detail(error.length > MAX_ROW_ERROR ? `${error.slice(0, MAX_ROW_ERROR)}…` : error)],
    [images.slice(0, MAX_ROW_IMAGES).map(imageLine), !images.length && detail('None reported'),
      images.length > MAX_ROW_IMAGES && detail(`and ${images.length - MAX_ROW_IMAGES} more`)],
    [lastContact(host), host.region && detail(`in ${host.region}`)],
  ];
}

/** @param {HostImage} image */
function imageLine({ follow, current, wanted, revoked }) {
  return h('div.prose.wrap', {}, h('span.detail', {}, displayPath(follow.split('/'))),
    h('span', {}, current ?? 'none', wanted && wanted !== current && ` → ${wanted}`), revoked && badge('bad', `revoked ${revoked.join(', ')}`));
}
