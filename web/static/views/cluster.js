// The nodes, stores and network links of the cluster, and their problems. They need a role at the scope /.
import { ApiError, v1 } from '../lib/api.js';
import { h } from '../lib/dom.js';
import { ago, bytes, count, sum } from '../lib/format.js';
import { listCard } from '../lib/paging.js';
import { permissions } from '../lib/permissions.js';
import { badge, bar, detail, empty, heading, link, notAllowed, notice, problemList, prose, tiles } from '../lib/widgets.js';
import { problemNotices, storesAddress } from './problems.js';

const READ_STATUS = 'Loggia.Cluster/status/read';
const READ_REGIONS = 'Loggia.Cluster/regions/read';
const LOW_SPACE = 0.1;

/** @typedef {Status & {voters: string[], reachable: number, quorum: number}} Cluster */

/** @returns {Promise<View>} */
export default async function clusterView() {
  const [cluster, usage] = await Promise.all([loadCluster(), loadUsage()]);
  return {
    title: 'Cluster',
    content: [
      heading('Cluster', ''),
      cluster
        ? [problemList(clusterProblems(cluster, ({ check }) => !['latest', 'mirror'].includes(check)), 'No problems with nodes or stores'),
          summary(cluster), stores(cluster, usage), nodes(cluster), await links()]
        : h('div.card', {}, notAllowed(`${READ_STATUS} at the scope /`)),
    ],
  };
}

/** Returns undefined if the user may not read it. */
export async function loadCluster() {
  const can = await permissions('');
  if (!can(READ_STATUS)) return undefined;
  /** @type {Status} */
  const status = await v1('/status', { params: { versions: 'none' } });
  /** @type {List<{id: string, voter: boolean}>} */
  const peers = can('Loggia.Cluster/raft/peers/read')
    ? await v1('/raft/peers')
    : { value: status.members.map(({ id, seat }) => ({ id, voter: seat !== 'standby' })) }; // a promotion may be pending
  const voters = peers.value.filter((peer) => peer.voter).map((peer) => peer.id);
  const reachable = status.members.filter((member) => voters.includes(member.id) && member.gossip === 'alive').length;
  return { ...status, voters, reachable, quorum: Math.floor(voters.length / 2) + 1 };
}

/** Returns what each REGION/NAME holds. The page must also work without it, as during an outage. */
async function loadUsage() {
  /** @type {List<{region: string, name: string, usage?: StoreUsage}>} */
  const { value } = (await permissions(''))(READ_REGIONS)
    ? await v1('/stores', { params: { usage: 'true', consistency: 'stale' } }).catch((error) => {
      if (error instanceof ApiError && error.status >= 500) return { value: [] };
      throw error;
    })
    : { value: [] };
  return new Map(value.map(({ region, name, usage }) => [`${region}/${name}`, usage]));
}

/** @param {StoreUsage} [usage] */
function stored(usage) {
  return [detail(usage?.storedBytes === undefined ? 'Stored size unknown' : `${bytes(usage.storedBytes)} stored`),
    usage && detail(`${bytes(usage.imageDataBytes)} of image data`)];
}

/** @param {StoreUsage} [usage] */
function usageNote(usage) {
  if (!usage?.note) return null;
  return prose(detail(usage.measured ? `Size measured ${ago(usage.measured)}; ${usage.note}` : `Size unknown: ${usage.note}`));
}

/** @param {Store} store */
const freeFraction = ({ totalBytes, freeBytes = 0 }) => (totalBytes ? freeBytes / totalBytes : 1);

/** @param {Cluster} cluster @param {(problem: Problem) => boolean} shown @param {Outage[]} [outages] */
export function clusterProblems({ regions, problems = [] }, shown, outages) {
  return [...problemNotices(problems.filter(shown), outages), ...regions.map(scrubProblem)];
}

/** Shows damage that a scrub has dealt with. What is left is in the list of problems. @param {Region} region */
function scrubProblem({ name, check }) {
  if (!check || check.failed || !(check.lost || check.damaged)) return undefined;
  return notice('warn', ['The last scrub of ', link(storesAddress(`${name}/`), name), ' found missing or corrupt objects'],
    `It repaired ${count(check.repaired, 'replica')}. Check the disks of its stores.`);
}

/** @param {Cluster} cluster */
function summary({ regions, members, voters, reachable, quorum }) {
  const leader = members.find((member) => member.leader);
  return tiles(
    ['Regions', regions.length, `${count(members.length, 'node')}, ${count(sum(regions.map((r) => r.stores.length)), 'store')}`],
    ['Leader', leader?.region ?? 'None', leader?.address],
    ['Voters reachable', `${reachable} of ${voters.length}`, `Quorum is ${quorum}`]);
}

/** A store is called full only if it lacks space. @param {Store} store */
function stateLabel({ state, cause = 'noSpace', unreachable }) {
  if (unreachable) return 'unreachable';
  return state === 'full' && cause !== 'noSpace' ? 'read-only' : state;
}

/** Stores that need attention come first. @param {Cluster} cluster @param {Map<string, StoreUsage | undefined>} usage */
function stores({ regions }, usage) {
  const urgency = (/** @type {Store} */ store) => (stateLabel(store) === 'ok' ? Number(freeFraction(store) < LOW_SPACE) : 2);
  return listCard({
    title: 'Stores',
    columns: ['Region', 'Store', 'Zone', 'Class', 'State', 'Space'],
    items: regions.flatMap((region) => region.stores.map((store) => ({ ...store, region: region.name }))).sort((a, b) => urgency(b) - urgency(a)),
    texts: (store) => [store.region, store.name, store.zone, stateLabel(store), `${store.region}/${store.name}`],
    row: (store) => [
      store.region, store.name, store.zone ?? '–', `${store.class}, ${store.kind}`,
      [badge(stateLabel(store) === 'ok' ? 'ok' : 'bad', stateLabel(store)), store.draining && badge('warn', 'draining'),
        store.reason && prose(detail(store.reason)), usageNote(usage.get(`${store.region}/${store.name}`))],
      [store.totalBytes
        ? [bar(freeFraction(store) < LOW_SPACE ? 'warn' : 'info', 'Used space', 1 - freeFraction(store)),
          detail(`${bytes(store.freeBytes)} free of ${bytes(store.totalBytes)}`)]
        : detail('Not reported'),
      stored(usage.get(`${store.region}/${store.name}`))],
    ],
    whenEmpty: empty('No stores', 'Add one under stores: in the configuration of a node.'),
  });
}

/** Unreachable nodes come first, then voters. @param {Cluster} cluster */
function nodes({ members, voters, node }) {
  const rank = (/** @type {Member} */ member) => (member.gossip === 'alive' ? Number(voters.includes(member.id)) : 2);
  return listCard({
    title: 'Nodes',
    columns: ['Region', 'Address', 'Zone', 'Role', 'State', 'Version'],
    items: members.toSorted((a, b) => rank(b) - rank(a)),
    texts: (member) => [member.region, member.address, member.zone, member.version],
    row: (member) => [
      member.region, [member.address, ' ', member.id === node && badge('plain', 'this node')], member.zone ?? '–',
      [voters.includes(member.id) ? 'voter ' : 'non-voter ', member.seat === 'witness' && badge('plain', 'witness'),
        member.leader && badge('info', 'leader')],
      member.gossip === 'alive' ? badge('ok', 'alive') : badge('bad', 'unreachable'), member.version,
    ],
  });
}

/** @type {Record<string, Tone>} */
const LINK_TONES = { up: 'ok', degraded: 'warn', down: 'bad' };

/** The server puts failed links first, then those with a backlog. */
async function links() {
  /** @type {List<RegionLink>} */
  const { value } = await v1('/region-links');
  return value.length > 0 && listCard({
    title: 'Links',
    columns: ['Region', 'Connects to', 'State', 'Round trip', 'Backlog to fetch'],
    items: value,
    texts: ({ region, peer, state }) => [region, peer, state],
    row: ({ region, peer, state, since, rttSeconds, backlogBytes, backlogReplicas, failures = [] }) => [
      region, peer,
      [badge(LINK_TONES[state] ?? 'plain', state), failures.length > 0 && since && ` ${ago(since)}`,
        failures.slice(0, 3).map(({ from, to, error }) => prose(detail(`${from} to ${to}: ${error}`)))],
      rttSeconds ? `${(1000 * rttSeconds).toFixed(1)} ms` : '–',
      backlogReplicas ? `${bytes(backlogBytes)} in ${count(backlogReplicas, 'replica')}` : '–',
    ],
  });
}
