import { v1, v1List } from '../lib/api.js';
import { h } from '../lib/dom.js';
import { ago, bytes, cliName, count, diskName, lastSegment, nameList, number, sum, versionName } from '../lib/format.js';
import { listCard } from '../lib/paging.js';
import { permissions } from '../lib/permissions.js';
import { importView, progressView, refreshSecondsFor } from '../lib/progress.js';
import { href, resourcePath, versionPath } from '../lib/route.js';
import { cli } from '../lib/session.js';
import {
  breadcrumbs, button, card, copyable, detail, empty, facts, heading, link, notice, prose, table, tags, tiles, time,
} from '../lib/widgets.js';
import { hostResults } from './holders.js';
import { loadLocks, locksCard } from './locks.js';
import { signaturesCard } from './signatures.js';
import { createDownloadURL, versionActions } from './version-actions.js';
import { aliasBadge, exclusions, stateBadges } from './version-badges.js';

/** @typedef {Replica & {region: string}} RegionalReplica */

/** @param {...string} names gallery, image and version, which may be latest or a channel @returns {Promise<View>} */
export default async function versionView(...names) {
  /** @type {Version} */
  const version = await v1(resourcePath(...names));
  const path = versionPath(version);
  /** @type {[VersionStatus, Can, Signature[], AppActions | undefined]} */
  const [status, can, signatures, appActions] = await Promise.all([
    v1(`${path}/status`), permissions(version.id), v1List(`${path}/signatures`), version.application && v1(`${path}/actions`),
  ]);
  const [locks, results] = await Promise.all([loadLocks(version.id, can), !version.application && hostResults(version)]);
  const replicas = status.regions.flatMap(({ region, replicas: all }) => all.map((replica) => ({ ...replica, region })));
  const importing = version.imports?.some((source) => !source.reason);
  return {
    title: versionName(version),
    refreshSeconds: importing ? 1 : refreshSecondsFor(replicas),
    content: [
      breadcrumbs(version.gallery, version.image, version.name),
      heading(`${version.image} ${version.name}`, badges(version, signatures, locks), versionActions(version, replicas, can)),
      version.revocation && notice('bad', 'This version is revoked', version.revocation.reason,
        detail(`By ${version.revocation.byName ?? version.revocation.by ?? 'an owner'}, `, time(version.revocation.time), '. All downloads are refused; the data is kept.')),
      results,
      importing && notice('info', `A node in ${version.location} is downloading and decoding the image`, 'You can leave this page.',
        status.imports?.map(importView)),
      status.lastError && notice('bad', `The import failed: ${status.lastError}`, 'Fix the source, then delete this version and import it again.'),
      status.outage && !version.revocation && outageNotice(status.outage),
      version.quarantine && notice('bad', 'An operator has hidden this version from the community', version.quarantine.details),
      facts({
        'Published': [time(version.published), version.publishedBy && ` by ${version.publishedByName ?? version.publishedBy}`],
        'Home region': version.location,
        'End of life': version.endOfLifeDate?.slice(0, 10),
        'Encryption set': lastSegment(version.encryptionSet),
        'Downloads': version.lastDownloaded ? `${number(version.downloadCount ?? 0)}, last ${ago(version.lastDownloaded)}` : 'None',
        'Tags': tags(version.tags),
        'History': link(href('/activity', { scope: version.id }), 'Activity'),
      }),
      replicas.length > 0 && summary(version, status, replicas),
      version.application && scriptsCard(version.application, appActions),
      replicasCard(version, replicas, status.outage), disksCard(version),
      !version.imports?.length && signaturesCard(version, signatures, can),
      locksCard(version.id, locks, can),
    ],
  };
}

/** @param {Version} version @param {Signature[]} signatures @param {ManagementLock[]} [locks] */
export function badges(version, signatures, locks = []) {
  const targets = version.targetRegions.length;
  return [
    version.latestIn && aliasBadge('latest', version.latestIn.length, targets),
    version.channels?.map(({ name, regions }) => aliasBadge(name, regions.length, targets)),
    stateBadges({ excluded: exclusions(version).every(Boolean), revoked: Boolean(version.revocation), encrypted: version.encrypted,
      signed: signatures.length > 0, locked: locks.length > 0, failedRollout: version.failedRollout, endOfLife: version.endOfLifeDate }),
  ];
}

/** @param {VersionOutage} outage */
function outageNotice({ regions, cause, servedBy }) {
  return notice(servedBy ? 'warn' : 'bad', `Complete replicas in ${nameList(regions)} are unavailable`, `Cause: ${cause}. `,
    servedBy ? `The version is served by ${nameList(servedBy)}.` : 'No region serves the version until they return.');
}

/** @param {Replica} replica */
const fromOtherRegions = ({ bytesSent, bytesSentLocally = 0 }) => bytesSent - bytesSentLocally;

/** @param {Version} version @param {VersionStatus} status @param {RegionalReplica[]} replicas */
function summary(version, status, replicas) {
  // A disk enters a region once. Further replicas there are local copies, so they save nothing between regions.
  const entering = Map.groupBy(replicas.filter(({ region }) => region !== version.location), ({ region, lun }) => `${region} ${lun}`);
  const first = [...entering.values()].map((copies) => copies.reduce((a, b) => (fromOtherRegions(b) > fromOtherRegions(a) ? b : a)));
  const [saved, total] = [sum(first.map((replica) => replica.bytesAlreadyThere)), sum(first.map((replica) => replica.bytesTotal))];
  const unavailable = replicas.filter((replica) => replica.unavailable).length;
  return tiles(
    ['Replicas complete', `${replicas.filter((replica) => replica.state === 'Completed').length + unavailable} of ${replicas.length}`,
      [`In ${count(status.regions.length, 'region')}`, unavailable > 0 && `, ${number(unavailable)} unavailable`]],
    ['Size', bytes(status.size), 'Uncompressed'],
    ['Transferred', bytes(sum(replicas.map(fromOtherRegions))), 'Between regions, compressed'],
    ['Saved by deduplication', bytes(saved), total > 0 && `${Math.round((100 * saved) / total)}% did not have to be sent`]);
}

/** @param {Replica} replica @returns {Progress} */
function progressOf({ state, step, bytesTotal, bytesLeft, bytesPerSecond, etaSeconds, etaNote, upperBound, reason }) {
  const percent = state === 'Completed' ? 100 : Math.min(99, Math.floor((100 * (bytesTotal - bytesLeft)) / (bytesTotal || 1)));
  return { state, step, percent, rate: bytesPerSecond, eta: etaSeconds, atMost: upperBound, note: etaNote, error: bytesPerSecond ? undefined : reason };
}

/**
 * Failing replicas come first, then running and waiting ones.
 * @param {Version} version @param {RegionalReplica[]} replicas @param {VersionOutage} [outage]
 */
function replicasCard(version, replicas, outage) {
  const urgency = (/** @type {Replica} */ r) => (r.reason ? 3 : r.bytesPerSecond ? 2 : r.state === 'Completed' ? 0 : 1);
  const failing = replicas.some((replica) => replica.reason || replica.lastError);
  const stateOf = (/** @type {Replica} */ r) =>
    (r.unavailable ? { state: r.state, percent: 100, unavailable: true, servedBy: outage?.servedBy?.slice(0, 4) } : progressOf(r));
  return listCard({
    title: 'Replicas',
    columns: ['Region', 'State', version.application ? 'File' : 'Disk', 'Store', 'Transferred', 'Already there', ...(failing ? ['Last error'] : [])],
    items: replicas.toSorted((a, b) => urgency(b) - urgency(a)),
    texts: ({ region, state, store, unavailable }) => [region, unavailable ? 'Unavailable' : state, store],
    row: (replica) => [
      replica.region, progressView(stateOf(replica)), diskName(version, replica.lun), [replica.store || '–', detail(replica.zone)],
      [bytes(fromOtherRegions(replica)), fromOtherRegions(replica) > 0 && replica.source && detail(`from ${replica.source}`),
        replica.bytesSentLocally ? detail(`${bytes(replica.bytesSentLocally)} ${replica.attempts ? 'within the region' : 'uploaded'}`) : ''],
      bytes(replica.bytesAlreadyThere), ...(failing ? [prose(replica.lastError ?? replica.reason ?? '–')] : []),
    ],
    whenEmpty: empty('No replicas yet', 'Replication starts when all disks are imported.'),
  });
}

/** @param {Application} application @param {AppActions} [actions] */
function scriptsCard({ install, update, remove, rerunAfterReboot }, actions) {
  const script = (/** @type {string} */ name, /** @type {string | undefined} */ text, /** @type {Child} */ note) =>
    text && h('div', {}, h('strong', {}, name), note && detail(note), copyable(text));
  return card('Scripts', detail(actions?.osType), h('div.body.stack', {},
    script('Install', install, rerunAfterReboot && 'Runs again after a reboot'), script('Update', update, ''), script('Remove', remove, ''),
    actions?.customActions?.map(({ name, script: text, description, parameters }) => script(`Action ${name}`, text,
      [description, parameters && ` Parameters: ${parameters.map((parameter) => parameter.name).join(', ')}`]))));
}

/** @param {Version} version */
export function disksCard(version) {
  const { application: app } = version;
  const rows = (version.disks ?? []).map((disk) => [
    [diskName(version, disk.lun), app && detail(disk.lun === 0 ? app.packageFileName : app.configFileName)],
    [bytes(disk.size), !app && detail(`${bytes(disk.data)} of data`)],
    [h('code', { title: disk.root }, disk.root?.slice(0, 24)), disk.sha256 && detail(`SHA-256 ${disk.sha256}`)],
    !version.revocation && button('Download URL', () => createDownloadURL(version, disk)),
  ]);
  const [name, title] = [cliName(version), app ? 'Files' : 'Disks'];
  return rows.length > 0 && card(title, '', table(title, [app ? 'File' : 'Disk', 'Size', 'Content digest', ''], rows),
    !version.revocation && copyable(app ? cli('app', 'pull', name, '-o', 'package') : cli('pull', name, '-o', 'disk.raw')));
}
