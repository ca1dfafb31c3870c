import { confirmAction } from '../lib/dialog.js';
import { h } from '../lib/dom.js';
import { cliName, diskName, versionName } from '../lib/format.js';
import { checkbox, selectField, textField } from '../lib/forms.js';
import { imageAction, versionAction } from '../lib/permissions.js';
import { versionPath } from '../lib/route.js';
import { cli } from '../lib/session.js';
import { changedTags, tagFlags, tagsField } from '../lib/tags.js';
import { button, copyable, detail, notice, time } from '../lib/widgets.js';
import { write } from '../lib/writes.js';
import { changedEndOfLife, endOfLifeField, endOfLifeFlag } from './image-actions.js';
import { exclusions } from './version-badges.js';

/** @param {Version} version @param {Replica[]} replicas @param {Can} can */
export function versionActions(version, replicas, can) {
  const running = replicas.some((replica) => replica.state !== 'Completed' && !replica.paused && !replica.unavailable);
  return [
    can(imageAction(version.image, 'channels/write')) && !version.revocation && !version.imports?.length &&
      button('Promote', async () => (await import('./channel-actions.js')).promote(version.gallery, version.image, version.name), 'primary'),
    can(versionAction(version.image, 'write')) && [
      button('Edit', () => editVersion(version)),
      button('Edit regions', async () => (await import('./version-regions.js')).editRegions(version)),
      opposites(running && button('Pause', () => steer(version, 'Pause')),
        replicas.some((replica) => replica.paused) && button('Resume', () => steer(version, 'Resume'))),
      opposites(exclusions(version).includes(false) && button('Exclude from latest', () => setExclusion(version, true)),
        exclusions(version).includes(true) && button('Include in latest', () => setExclusion(version, false))),
    ],
    can(versionAction(version.image, 'revoke/action')) &&
      (version.revocation ? button('Undo revocation', () => undoRevocation(version)) : button('Revoke', () => revoke(version), 'danger')),
    can(versionAction(version.image, 'delete')) &&
      button('Delete', async () => (await import('./version-delete.js')).deleteVersion(version), 'danger'),
  ];
}

/** A button takes the position of its absent opposite, and so keeps the focus. @param {Child} first @param {Child} second */
const opposites = (first, second) => (first ? [first, second] : [second, first]);

/** @param {Version} version @param {'Pause' | 'Resume'} verb */
function steer(version, verb) {
  confirmAction({
    title: `${verb} replication of ${versionName(version)}`,
    verb,
    fields: selectField('Region', 'region', [['', 'All regions'], ...version.targetRegions.map((target) => target.name)]),
    command: ({ region }) => cli(verb.toLowerCase(), versionName(version), region && `--region=${region}`),
    request: ({ region }) => write('POST', `${versionPath(version)}/${verb.toLowerCase()}`, { body: { regions: region ? [region] : [] } }),
  });
}

/** @param {Version} version @param {boolean} exclude */
function setExclusion(version, exclude) {
  confirmAction({
    title: exclude ? `Exclude ${versionName(version)} from latest` : `Include ${versionName(version)} in latest`,
    text: 'In each region, latest is the highest complete version that is not excluded.',
    verb: exclude ? 'Exclude' : 'Include',
    command: () => cli('version', 'update', versionName(version), `--exclude-from-latest=${exclude}`),
    request: () => write('PATCH', versionPath(version), { body: { excludeFromLatest: exclude } }),
  });
}

/** @param {Version} version */
function editVersion(version) {
  confirmAction({
    title: `Edit ${versionName(version)}`,
    verb: 'Save',
    fields: [
      tagsField(version.tags), endOfLifeField(version.endOfLifeDate),
      checkbox('Block deletion until the end of life', 'block', version.blockDeletionBeforeEndOfLife),
    ],
    command: ({ tags, endOfLife, block }) => cli('version', 'update', versionName(version), ...tagFlags(tags, version.tags),
      endOfLifeFlag(endOfLife, version.endOfLifeDate), `--block-deletion-before-end-of-life=${Boolean(block)}`),
    request: ({ tags, endOfLife, block }) => write('PATCH', versionPath(version), { etag: version.etag, body: {
      tags: changedTags(tags, version.tags), endOfLifeDate: changedEndOfLife(endOfLife, version.endOfLifeDate),
      blockDeletionBeforeEndOfLife: Boolean(block),
    } }),
  });
}

/** @param {Version} version */
function revoke(version) {
  confirmAction({
    title: `Revoke ${versionName(version)}`,
    verb: 'Revoke',
    danger: true,
    fields: textField('Reason (everyone who tries to download it sees this)', 'reason'),
    command: ({ reason }) => cli('version', 'revoke', versionName(version), `--reason=${reason || 'TEXT'}`),
    request: (body) => write('PUT', `${versionPath(version)}/revocation`, { body }),
    done: (/** @type {{unconfirmedRegions?: string[]}} */ { unconfirmedRegions }) =>
      unconfirmedRegions && notice('warn', `Revoked, but ${unconfirmedRegions.join(', ')} did not confirm`,
        'A region may still serve the version until it reconnects, or until the staleness limit of the gallery has passed.'),
  });
}

/** @param {Version} version */
function undoRevocation(version) {
  confirmAction({
    title: `Undo the revocation of ${versionName(version)}`,
    verb: 'Undo revocation',
    command: () => cli('version', 'revoke', versionName(version), '--undo'),
    request: () => write('DELETE', `${versionPath(version)}/revocation`),
  });
}

/** @param {Version} version @param {Disk} disk */
export function createDownloadURL(version, { lun }) {
  const disk = lun < 0 ? 'os' : String(lun);
  confirmAction({
    title: `Download URL: ${diskName(version, lun)} of ${version.image} ${version.name}`,
    text: 'Anyone who has the URL can download this disk until the URL expires.',
    verb: 'Create URL',
    repeatable: true,
    fields: [
      selectField('Format', 'format', version.application ? ['raw'] : ['raw', 'qcow2', 'vhd']),
      selectField('Valid for', 'hours', [['1', '1 hour'], ['24', '1 day'], ['168', '7 days']]),
    ],
    command: ({ format, hours }) => cli('url', cliName(version), '--disk', disk, '--format', format, '--ttl', `${hours}h`),
    request: ({ format, hours }) => write('POST', `${versionPath(version)}/urls`, { body: { disk, format, ttlSeconds: Number(hours) * 3600 } }),
    done: (/** @type {{url: string, file: string, expires: string}} */ { url, file, expires }) =>
      h('div', {}, detail(h('a', { href: url, download: file }, `Download ${file}`), ' until ', time(expires)), copyable(url)),
  });
}
