import { v1 } from '../lib/api.js';
import { h } from '../lib/dom.js';
import { bytes, count, diskName, sum, versionName } from '../lib/format.js';
import { permissions } from '../lib/permissions.js';
import { progressView, refreshSecondsFor } from '../lib/progress.js';
import { href, resourcePath, versionPath } from '../lib/route.js';
import { cli } from '../lib/session.js';
import {
  badge, breadcrumbs, button, card, copyable, detail, empty, facts, heading, link, notice, table, tags, tiles, time,
} from '../lib/widgets.js';
import { locksCard } from './locks.js';
import { createDownloadURL, versionActions } from './version-actions.js';

/** @param {...string} names gallery, image and version, which may be latest @returns {Promise<View>} */
export default async function versionView(...names) {
  /** @type {Version} */
  const version = await v1(resourcePath(...names));
  /** @type {[VersionStatus, Can]} */
  const [status, can] = await Promise.all([v1(`${versionPath(version)}/status`), permissions(version.id)]);
  const replicas = status.regions.flatMap((region) => region.replicas);
  return {
    title: versionName(version),
    refreshSeconds: refreshSecondsFor(replicas),
    content: [
      breadcrumbs(version.gallery, version.image, version.name),
      heading(`${version.image} ${version.name}`,
        [version.excludeFromLatest && badge('plain', 'excluded from latest'), version.encrypted && badge('info', 'encrypted')],
        versionActions(version, replicas, can)),
      status.lastError && notice('bad', `The import failed: ${status.lastError}`, 'Fix the source, then run the import again.'),
      version.quarantine && notice('bad', 'An operator has hidden this version from the community', version.quarantine.details),
      facts({
        'Published': time(version.published),
        'Home region': version.location,
        'End of life': version.endOfLifeDate && time(version.endOfLifeDate),
        'Tags': tags(version.tags),
        'History': link(href('/activity', { scope: version.id }), 'Activity'),
      }),
      summary(version, status, replicas),
      replicasCard(version, status),
      disksCard(version),
      await locksCard(version.id, can),
    ],
  };
}

/** @param {Version} version @param {VersionStatus} status @param {Replica[]} replicas */
function summary(version, status, replicas) {
  // The home region's replica comes from the upload, whose savings the status does not have.
  const replicated = status.regions.flatMap((target) => (target.region === version.location ? [] : target.replicas));
  const saved = sum(replicated.map((replica) => replica.bytesAlreadyThere));
  const total = sum(replicated.map((replica) => replica.bytesTotal));
  return tiles(
    ['Replicas complete', `${replicas.filter((replica) => replica.state === 'Completed').length} of ${replicas.length}`,
      `In ${count(status.regions.length, 'region')}`],
    ['Size', bytes(status.size), 'All disks, uncompressed'],
    ['Transferred', bytes(sum(replicated.map((replica) => replica.bytesSent))), 'To other regions, compressed'],
    ['Saved by deduplication', bytes(saved), total > 0 && `${Math.round((100 * saved) / total)}% was already at the targets`]);
}

/** @param {Replica} replica @returns {Progress} */
function progressOf({ state, step, bytesTotal, bytesLeft, bytesPerSecond, etaSeconds, reason }) {
  const percent = state === 'Completed' ? 100 : Math.min(99, Math.floor((100 * (bytesTotal - bytesLeft)) / (bytesTotal || 1)));
  return { state, step, percent, rate: bytesPerSecond, eta: etaSeconds, error: bytesPerSecond ? undefined : reason };
}

/** @param {Version} version @param {VersionStatus} status */
function replicasCard(version, status) {
  const rows = status.regions.flatMap(({ region, replicas }) => replicas.map((replica) => [
    region, progressView(progressOf(replica)), diskName(version, replica.lun), [replica.store || '–', detail(replica.zone)],
    ...(region === version.location && replica.state === 'Completed'
      ? ['–', '–']
      : [[bytes(replica.bytesSent), replica.source && detail(`from ${replica.source}`)], bytes(replica.bytesAlreadyThere)]),
    h('div.prose', {}, replica.lastError ?? replica.reason ?? '–'),
  ]));
  return card('Replicas', '', table('Replicas', ['Region', 'State', 'Disk', 'Store', 'Transferred', 'Already there', 'Last error'],
    rows, empty('No replicas yet', 'Replication starts when all disks are imported.')));
}

/** @param {Version} version */
function disksCard(version) {
  const rows = (version.disks ?? []).map((disk) => [
    diskName(version, disk.lun), bytes(disk.size), bytes(disk.data),
    [h('code', { title: disk.root }, disk.root?.slice(0, 24)), disk.sha256 && detail(`SHA-256 ${disk.sha256}`)],
    button('Download URL', () => createDownloadURL(version, disk)),
  ]);
  const name = versionName(version);
  return rows.length > 0 && card('Disks', '', table('Disks', ['Disk', 'Size', 'Data', 'Content digest', ''], rows),
    copyable(version.application ? cli('app', 'pull', name, '-o', 'package') : cli('pull', name, '-o', 'disk.raw')));
}
