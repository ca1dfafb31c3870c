import { v1 } from '../lib/api.js';
import { confirmAction } from '../lib/dialog.js';
import { h } from '../lib/dom.js';
import { diskName, versionName } from '../lib/format.js';
import { selectField } from '../lib/forms.js';
import { versionAction } from '../lib/permissions.js';
import { href, navigate, resourcePath, versionPath } from '../lib/route.js';
import { cli } from '../lib/session.js';
import { button, copyable, detail, notice, time } from '../lib/widgets.js';
import { editRegions } from './version-regions.js';

/** @param {Version} version @param {Replica[]} replicas @param {Can} can */
export function versionActions(version, replicas, can) {
  const running = replicas.some((replica) => replica.state !== 'Completed' && !replica.paused);
  return [
    can(versionAction(version.image, 'write')) && [
      button('Edit regions', () => editRegions(version), 'primary'),
      running && button('Pause', () => steer(version, 'Pause')),
      replicas.some((replica) => replica.paused) && button('Resume', () => steer(version, 'Resume')),
      button(version.excludeFromLatest ? 'Include in latest' : 'Exclude from latest', () => toggleLatest(version)),
    ],
    can(versionAction(version.image, 'delete')) && button('Delete', () => deleteVersion(version), 'danger'),
  ];
}

/** @param {Version} version @param {'Pause' | 'Resume'} verb */
function steer(version, verb) {
  confirmAction({
    title: `${verb} replication of ${versionName(version)}`,
    text: 'Data that has already arrived is kept.',
    verb,
    fields: selectField('Region', 'region', [['', 'All regions'], ...version.targetRegions.map((target) => target.name)]),
    command: ({ region }) => cli(verb.toLowerCase(), versionName(version), region && `--region=${region}`),
    run: ({ region }) =>
      v1(`${versionPath(version)}/${verb.toLowerCase()}`, { method: 'POST', body: { regions: region ? [region] : [] } }),
  });
}

/** @param {Version} version */
function toggleLatest(version) {
  const exclude = !version.excludeFromLatest;
  confirmAction({
    title: exclude ? `Exclude ${versionName(version)} from latest` : `Include ${versionName(version)} in latest`,
    text: 'In each region, latest is the highest complete version that is not excluded. A setting for a region takes precedence.',
    verb: exclude ? 'Exclude' : 'Include',
    command: () => cli('version', 'update', versionName(version), `--exclude-from-latest=${exclude}`),
    run: () => v1(versionPath(version), { method: 'PATCH', body: { excludeFromLatest: exclude } }),
  });
}

/** @param {Version} version */
async function deleteVersion(version) {
  /** @type {Gallery | undefined} */
  const gallery = await v1(resourcePath(version.gallery)).catch(() => undefined); // the role may not cover the gallery
  confirmAction({
    title: `Delete ${versionName(version)}`,
    text: 'The version is deleted in all regions.',
    fields: gallery?.softDelete
      ? notice('info', 'Soft delete is on', 'You can restore the version on the page of its image until it expires.')
      : notice('bad', gallery ? 'This cannot be undone' : 'This cannot be undone unless the gallery has soft delete'),
    verb: 'Delete',
    danger: true,
    command: () => cli('version', 'delete', versionName(version)),
    run: async () => {
      await v1(versionPath(version), { method: 'DELETE', etag: version.etag });
      navigate(href(resourcePath(version.gallery, version.image)));
    },
  });
}

/** @param {Version} version @param {Disk} disk */
export function createDownloadURL(version, { lun }) {
  const disk = lun < 0 ? 'os' : String(lun);
  confirmAction({
    title: `Download URL: ${diskName(version, lun)} of ${versionName(version)}`,
    text: 'Anyone who has the URL can download this disk until the URL expires.',
    verb: 'Create URL',
    fields: [
      selectField('Format', 'format', version.application ? ['raw'] : ['raw', 'qcow2', 'vhd']),
      selectField('Valid for', 'hours', [['1', '1 hour'], ['24', '1 day'], ['168', '7 days']]),
    ],
    command: ({ format, hours }) => cli('url', versionName(version), '--disk', disk, '--format', format, '--ttl', `${hours}h`),
    run: async ({ format, hours }) => {
      /** @type {{url: string, file: string, expires: string}} */
      const { url, file, expires } =
        await v1(`${versionPath(version)}/urls`, { method: 'POST', body: { disk, format, ttlSeconds: Number(hours) * 3600 } });
      return h('div', {}, detail(h('a', { href: url, download: file }, `Download ${file}`), ' until ', time(expires)), copyable(url));
    },
  });
}
