import { list } from '../lib/api.js';
import { h } from '../lib/dom.js';
import { bytes, count, displayPath, nameList, number, versionName } from '../lib/format.js';
import { progressView, refreshSecondsFor, replicationSummary } from '../lib/progress.js';
import { href, param, resourcePath, rolloutPath, versionPath } from '../lib/route.js';
import { session } from '../lib/session.js';
import { card, detail, heading, link, notice, pager, problemList, table, tiles } from '../lib/widgets.js';
import { clusterProblems, loadCluster } from './cluster.js';
import { knowsSubscription, problemNotices } from './problems.js';
import { releasesCard } from './releases.js';
import { hostsAddress, toneOf } from './host-progress.js';

/** @returns {Promise<View>} */
export default async function overview() {
  /** @type {[Attention, Page<ReleasedImage>, import('./cluster.js').Cluster | undefined]} */
  const [attention, releases, cluster] = await Promise.all([list('attention'), list('releases', { page: param('qPage') }), loadCluster()]);
  return {
    title: 'Overview',
    refreshSeconds: refreshSecondsFor(attention.transfers.rows.flatMap((version) => [...version.cells, ...version.imports ?? []])),
    content: [
      heading('Overview', ''),
      problemList([
        ...cluster
          ? clusterProblems(cluster, (problem) => !hasOwnNotice(attention, problem), attention.outages)
          : problemNotices([], attention.outages),
        ...rolloutProblems(attention), ...(attention.hosts ?? []).flatMap(hostProblems),
        ...versionProblems(attention.problems), ...missingLatest(attention.withoutLatest), ...mirrorProblems(attention),
      ], cluster ? 'No problems' : 'No problems in what you can read'),
      countTiles(attention, cluster), releasesCard(releases), transfers(attention),
    ],
  };
}

/**
 * Whether the overview shows one of the cluster's problems from what the user can read, as it does for everyone else.
 * @param {Attention} attention @param {Problem} problem
 */
function hasOwnNotice({ stoppedRollouts, withoutLatest, failingMirrors }, { check, subscription, resource }) {
  const rollouts = stoppedRollouts.rows.map((row) => ({ ...row, names: [row.channel] }));
  /** @type {Record<string, Match[] | undefined>} */
  const lists = { 'rollout': rollouts, 'rollout-stuck': rollouts, 'latest': withoutLatest.rows, 'mirror': failingMirrors.rows };
  if (check === 'hosts') return knowsSubscription(subscription);
  return Boolean(lists[check]?.some((row) => row.subscription === subscription && (!resource || row.names.join('/') === resource)));
}

/** Leaves out what the user may not count. @param {Attention} attention @param {Status} [cluster] */
function countTiles({ allHosts: { total, failed, revoked }, hosts = [], stoppedRollouts }, cluster) {
  const value = (/** @type {number} */ n, /** @type {string} */ address) => (n ? h('a.failure', { href: address }, number(n)) : '0');
  const halted = stoppedRollouts.rows.find(({ state }) => state === 'halted'); // its failed hosts have no entry of their own
  const firstWith = (/** @type {'failed' | 'revoked'} */ state) =>
    hostsAddress({ state, subscription: (hosts.find(({ image, counts }) => !image && counts[state]) ?? halted)?.subscription });
  const stores = cluster?.regions.flatMap((region) => region.stores);
  const among = `of ${count(total, 'host')} that you can read`;
  /** @type {Parameters<typeof tiles>} */
  const items = total
    ? [['Failed hosts', value(failed, firstWith('failed')), among], ['Hosts with a revoked version', value(revoked, firstWith('revoked')), among]]
    : [];
  /** @param {string} label @param {(store: Store) => boolean} counts */
  const addStores = (label, counts) =>
    stores && items.push([label, value(stores.filter(counts).length, href('/cluster')), `of ${count(stores.length, 'store')}`]);
  addStores('Unavailable stores', ({ state, unreachable = false }) => unreachable || (state !== 'ok' && state !== 'full'));
  addStores('Full stores', ({ state, cause = 'noSpace' }) => state === 'full' && cause === 'noSpace');
  return items.length > 0 && tiles(...items);
}

/** @param {Attention} attention */
function rolloutProblems({ stoppedRollouts: { rows, total } }) {
  const shown = rows.map(({ subscription, channel, version, state, reason }) =>
    notice(toneOf(state), link(href(rolloutPath(channel), { subscription }), `The rollout of ${version} to ${channel} is ${state}`), `Cause: ${reason}.`));
  return [...shown,
    total > rows.length && notice('bad', link(href('/rollouts', { subscription: rows.at(-1)?.subscription }), count(total - rows.length, 'more stopped rollout')))];
}

/** @param {HostProblems} problems */
function hostProblems({ subscription, image, counts: { failed, revoked, duplicate } }) {
  const name = subscription !== param('subscription') && session.subscriptions.find((s) => s.subscriptionId === subscription)?.displayName;
  const hosts = (/** @type {string} */ state, /** @type {string} */ text) =>
    [link(hostsAddress({ subscription, image, state }), text), image && ` on ${displayPath(image.split('/'))}`, name && ` in the subscription ${name}`];
  return [
    revoked > 0 && notice('bad', hosts('revoked', `${count(revoked, 'host')} with a revoked version`)),
    failed > 0 && notice('bad', hosts('failed', count(failed, 'failed host'))),
    duplicate > 0 && notice('warn', hosts('duplicate', `${count(duplicate, 'host credential')} in use on several machines`)),
  ];
}

/** @param {string} title */
const moreNotice = (title) => notice('warn', link(href('/galleries'), title), 'Resolve the listed ones to see the others here.');

/** @param {VersionRow} version */
const versionLink = (version) => link(href(versionPath(version), { subscription: version.subscription }), versionName(version));

/** @param {Attention['withoutLatest']} images */
function missingLatest({ rows, total }) {
  const shown = rows.map(({ subscription, names, regions }) =>
    notice('warn', [link(href(resourcePath(...names), { subscription }), names.join('/')), ` has no latest version in ${nameList(regions)}`],
      'Every version there is excluded or revoked. Include a version, or publish a new one.'));
  return [...shown, total > rows.length && moreNotice(`${count(total - rows.length, 'more image')} without latest`)];
}

/** @param {Attention} attention */
function mirrorProblems({ failingMirrors: { rows, total }, mirrorsWaiting }) {
  const shown = rows.map(({ subscription, names, error }) =>
    notice('warn', ['The mirror of ', link(href(`${resourcePath(names[0])}/mirrors`, { subscription }), names.join('/')), ' is failing'], error));
  return [mirrorsWaiting && notice('warn', 'Mirrors are waiting', mirrorsWaiting), ...shown,
    total > rows.length && moreNotice(count(total - rows.length, 'more failing mirror'))];
}

/** @param {Page<VersionRow>} problems */
function versionProblems({ rows, total }) {
  const shown = rows.slice(0, 5).map((version) =>
    notice('warn', [versionLink(version), version.error ? ' could not be imported' : ' has replicas with errors'],
      version.error ?? version.cells.map((cell) => cell.error && h('div', {}, `${cell.region}: ${cell.error}`))));
  const more = total - shown.length;
  return [...shown, more > 0 && moreNotice(`${count(more, 'more version')} with errors`)];
}

/** @param {Attention} attention */
function transfers({ transfers: page, healthy }) {
  const rows = page.rows.flatMap((version) => {
    const cells = version.cells.filter((cell) => cell.state !== 'Completed' || cell.step);
    if (version.importing) return [[versionLink(version), version.imports?.[0].region ?? '', '', replicationSummary(version)]];
    const more = version.regions - version.complete - cells.length;
    return cells.map((cell, i) => [versionLink(version),
      [cell.region, i === cells.length - 1 && more > 0 && detail(`and ${count(more, 'more region')}`)], bytes(version.size), progressView(cell)]);
  });
  return rows.length > 0 && card('Live transfers', detail(`${number(page.total)} in progress, ${count(healthy, 'version')} replicated`),
    table('Live transfers', ['Version', 'To', 'Size', 'Progress'], rows), pager(page));
}
