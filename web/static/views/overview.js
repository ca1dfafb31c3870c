import { list, v1, v1List } from '../lib/api.js';
import { h } from '../lib/dom.js';
import { bytes, count, nameList, number, sum, versionName } from '../lib/format.js';
import { listCard } from '../lib/paging.js';
import { permissions } from '../lib/permissions.js';
import { progressView, refreshSecondsFor, replicationSummary } from '../lib/progress.js';
import { href, navigated, resourcePath, versionPath } from '../lib/route.js';
import { cli } from '../lib/session.js';
import { badge, bar, card, detail, empty, heading, link, notAllowed, notice, pager, table, tiles } from '../lib/widgets.js';

const READ_STATUS = 'Loggia.Cluster/status/read';
const LOW_SPACE = 0.1;
const MAX_PROBLEMS = 6;

/** @typedef {Status & {voters: string[], reachable: number, quorum: number}} Cluster */

/** @returns {Promise<View>} */
export default async function overview() {
  /** @type {[Attention, Cluster | undefined]} */
  const [attention, cluster] = await Promise.all([list('attention'), loadCluster()]);
  if (!navigated && !cluster && await isConsumer(attention)) {
    history.replaceState(null, '', href('/catalog', { kind: 'shared' }));
    return (await import('./catalog.js')).default();
  }
  const problems = [cluster ? clusterProblems(cluster, attention) : [], missingLatest(attention.withoutLatest), mirrorProblems(attention),
    versionProblems(attention.problems)].flat().filter(Boolean);
  const folded = problems.splice(MAX_PROBLEMS);
  return {
    title: 'Overview',
    refreshSeconds: refreshSecondsFor(attention.transfers.rows.flatMap((version) => version.cells)),
    content: [
      heading('Overview', ''),
      h('section.stack', { 'aria-label': 'Problems' },
        problems.length ? problems : notice('ok', cluster ? 'No problems' : 'No problems in the versions that you can read'),
        folded.length > 0 && h('details', {}, h('summary', {}, count(folded.length, 'more problem')), h('div.stack', {}, folded))),
      cluster && summary(cluster, attention),
      transfers(attention),
      cluster ? [stores(cluster), nodes(cluster)] : card('Nodes and stores', '', notAllowed(`${READ_STATUS} at the scope /`)),
    ],
  };
}

/** A consumer can read no version of their own, but images are shared with them. @param {Attention} attention */
async function isConsumer({ healthy, problems, transfers: running, failingMirrors }) {
  return healthy + problems.total + running.total + failingMirrors.total === 0 && (await v1List('/catalog/shared')).length > 0;
}

async function loadCluster() {
  const can = await permissions('');
  if (!can(READ_STATUS)) return undefined;
  /** @type {Status} */
  const status = await v1('/status', { params: { versions: 'none' } });
  /** @type {List<{id: string, voter: boolean}>} */
  const peers = can('Loggia.Cluster/raft/peers/read')
    ? await v1('/raft/peers')
    : { value: status.members.map(({ id, seat }) => ({ id, voter: seat === 'voter' })) }; // a promotion may be pending
  const voters = peers.value.filter((peer) => peer.voter).map((peer) => peer.id);
  const reachable = status.members.filter((member) => voters.includes(member.id) && member.gossip === 'alive').length;
  return { ...status, voters, reachable, quorum: Math.floor(voters.length / 2) + 1 };
}

/** @param {string} command */
const run = (command) => [' Run ', h('code', {}, command), '.'];

/** @param {Store} store */
const freeFraction = ({ totalBytes, freeBytes = 0 }) => (totalBytes ? freeBytes / totalBytes : 1);

/** @param {Cluster} cluster @param {Attention} attention */
function clusterProblems({ leader, members, regions, voters, quorum, problems = [] }, { failingMirrors }) {
  const linkedMirrors = failingMirrors.rows.map(({ names }) => names.join('/'));
  return [
    !leader && notice('bad', 'No leader',
      `Changes need ${quorum} of ${count(voters.length, 'voter')}. Start the stopped nodes or repair the network.`),
    ...members.map((member) => member.gossip !== 'alive' &&
      notice('bad', `Node ${member.address} in ${member.region} is unreachable`, 'Check its process and its network.')),
    ...regions.flatMap((region) => [...region.stores.map((store) => storeProblem(region, store)), scrubProblem(region)]),
    ...problems.map((problem) => problem.check !== 'latest' && // missingLatest has these, with links
      !(problem.check === 'mirror' && linkedMirrors.includes(problem.subject)) &&
      notice(problem.severity === 'failed' ? 'bad' : 'warn', `${problem.subject}: ${problem.detail}`, problem.advice)),
  ];
}

/** @param {Region} region @param {Store} store */
function storeProblem(region, store) {
  const name = `Store ${region.name}/${store.name}`;
  if (store.state !== 'ok') return notice('bad', `${name} is ${store.state}`, detail(store.reason), run('loggia store list'));
  return freeFraction(store) < LOW_SPACE &&
    notice('warn', `${name} is nearly full`, `${bytes(store.freeBytes)} is free. Delete old versions or add a store.`);
}

/** @param {Region} region */
function scrubProblem({ name, check }) {
  if (!check || !(check.failed || check.lost || check.damaged)) return undefined;
  return notice('warn', `The last scrub of ${name} ${check.failed ? 'failed' : 'found missing or corrupt objects'}`,
    detail(check.message), `It repaired ${count(check.repaired, 'replica')}.`, run(`loggia region show ${name}`));
}

/** @param {VersionRow} version */
const versionLink = (version) => link(href(versionPath(version), { subscription: version.subscription }), versionName(version));

/** @param {Attention['withoutLatest']} images */
function missingLatest({ rows, total }) {
  const shown = rows.map(({ subscription, names, regions }) =>
    notice('warn', [link(href(resourcePath(...names), { subscription }), names.join('/')), ` has no latest version in ${nameList(regions)}`],
      'Every version there is excluded or revoked. Include a version, or publish a new one.'));
  return [...shown, total > rows.length && notice('warn', `${count(total - rows.length, 'more image')} without latest`, run('loggia status'))];
}

/** @param {Attention} attention */
function mirrorProblems({ failingMirrors: { rows, total }, mirrorsWaiting }) {
  const shown = rows.map(({ subscription, names, error }) =>
    notice('warn', ['The mirror of ', link(href(`${resourcePath(names[0])}/mirrors`, { subscription }), names.join('/')), ' is failing'], error));
  return [mirrorsWaiting && notice('warn', 'Mirrors are waiting', mirrorsWaiting), ...shown,
    total > rows.length && notice('warn', count(total - rows.length, 'more failing mirror'), run('loggia mirror list'))];
}

/** @param {Page<VersionRow>} problems */
function versionProblems({ rows, total }) {
  const shown = rows.slice(0, 5).map((version) =>
    notice('warn', [versionLink(version), version.error ? ' could not be imported' : ' has replicas with errors'],
      version.error ?? version.cells.map((cell) => cell.error && h('div', {}, `${cell.region}: ${cell.error}`))));
  const more = total - shown.length;
  return [...shown, more > 0 && notice('warn', `${count(more, 'more version')} with errors`, run('loggia status'))];
}

/** @param {Cluster} cluster @param {Attention} attention */
function summary({ regions, members, voters, reachable, quorum }, attention) {
  const leader = members.find((member) => member.leader);
  return tiles(
    ['Regions', regions.length, `${count(members.length, 'node')}, ${count(sum(regions.map((r) => r.stores.length)), 'store')}`],
    ['Leader', leader?.region ?? 'None', leader?.address],
    ['Voters reachable', `${reachable} of ${voters.length}`, `Quorum is ${quorum}`],
    ['Versions replicated', number(attention.healthy), `${number(attention.transfers.total)} in progress`]);
}

/** @param {Attention} attention */
function transfers({ transfers: page, healthy, problems }) {
  const rows = page.rows.flatMap((version) => {
    const cells = version.cells.filter((cell) => cell.state !== 'Completed' || cell.step);
    if (version.importing) return [[versionLink(version), '', '', replicationSummary(version)]];
    const more = version.regions - version.complete - cells.length;
    return cells.map((cell, i) => [versionLink(version),
      [cell.region, i === cells.length - 1 && more > 0 && detail(`and ${count(more, 'more region')}`)], bytes(version.size), progressView(cell)]);
  });
  const idle = healthy + problems.total > 0
    ? empty('Nothing is being transferred', 'Publish a version, or add a region to one, and watch it here.')
    : empty('No versions yet', [link(href('/galleries'), 'Create a gallery'), ' and upload a disk image, or use the CLI.'],
      cli('publish', 'disk.qcow2', 'prod/debian/1.0.0'));
  return card('Live transfers', '', table('Live transfers', ['Version', 'To', 'Size', 'Progress'], rows, idle), pager(page));
}

/** Stores that need attention come first. @param {Cluster} cluster */
function stores({ regions }) {
  const urgency = (/** @type {Store} */ store) => (store.state === 'ok' ? Number(freeFraction(store) < LOW_SPACE) : 2);
  return listCard({
    title: 'Stores',
    columns: ['Region', 'Store', 'Zone', 'Class', 'State', 'Space'],
    items: regions.flatMap((region) => region.stores.map((store) => ({ ...store, region: region.name }))).sort((a, b) => urgency(b) - urgency(a)),
    texts: (store) => [store.region, store.name, store.zone, store.state],
    row: (store) => [
      store.region, store.name, store.zone ?? '–', `${store.class}, ${store.kind}`,
      [badge(store.state === 'ok' ? 'ok' : 'bad', store.state), store.draining && badge('warn', 'draining')],
      store.totalBytes
        ? [bar(freeFraction(store) < LOW_SPACE ? 'warn' : 'info', 'Used space', 1 - freeFraction(store)),
          detail(`${bytes(store.freeBytes)} free of ${bytes(store.totalBytes)}`)]
        : detail('Not reported'),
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
      [voters.includes(member.id) ? 'voter ' : 'non-voter ', member.leader && badge('info', 'leader')],
      member.gossip === 'alive' ? badge('ok', 'alive') : badge('bad', 'unreachable'), member.version,
    ],
  });
}
