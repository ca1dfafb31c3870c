import { ApiError, v1, v1List } from '../lib/api.js';
import { confirmAction } from '../lib/dialog.js';
import { h } from '../lib/dom.js';
import { count, nameList, versionName } from '../lib/format.js';
import { href, navigate, resourcePath, versionPath } from '../lib/route.js';
import { cli } from '../lib/session.js';
import { bar, detail, notice, warnings } from '../lib/widgets.js';
import { holdersNotice, KEPT_ON_HOSTS, selectionHoldersNotice } from './holders.js';

/** @param {string} name of the gallery */
async function permanence(name) {
  /** @type {Gallery | undefined} */
  const gallery = await v1(resourcePath(name)).catch(() => undefined); // the role may not cover the gallery
  return gallery?.softDelete
    ? notice('info', 'Soft delete is on', 'You can restore deleted versions on the page of their image until they expire.')
    : notice('bad', gallery ? 'This cannot be undone' : 'This cannot be undone unless the gallery has soft delete');
}

/** @param {Version} version */
export async function deleteVersion(version) {
  confirmAction({
    title: `Delete ${versionName(version)}`,
    text: 'The version is deleted in all regions.',
    fields: await permanence(version.gallery),
    verb: 'Delete',
    danger: true,
    command: () => cli('version', 'delete', versionName(version)),
    preview: () => Promise.all([v1List(`${versionPath(version)}/impact`).then(warnings), holdersNotice(version, KEPT_ON_HOSTS)]),
    run: async () => {
      await v1(versionPath(version), { method: 'DELETE', etag: version.etag });
      navigate(href(resourcePath(version.gallery, version.image)));
    },
  });
}

/**
 * Deletes one version after the other, and continues past those that the server refuses.
 * @param {Definition} image @param {string[]} names @param {VersionPage} page @param {(name: string) => void} onDeleted
 */
export async function deleteVersions(image, names, { aliases = [] }, onDeleted) {
  names.sort((a, b) => a.localeCompare(b, 'en', { numeric: true })); // oldest first, so that latest moves only once
  const onChannel = (/** @type {string} */ version) => aliases.some((alias) => alias.version === version && alias.name !== 'latest');
  const affected = aliases.filter(({ name, version }) => names.includes(version) && !(name === 'latest' && onChannel(version)));
  const inUse = affected.map(({ name, version, regions }) => h('div', {},
    name === 'latest'
      ? `${version} is latest in ${count(regions, 'region')}. There, latest moves to an older version, or to none if none is left.`
      : `${version} is on the channel ${name}, so it will be kept.`));
  confirmAction({
    title: `Delete ${count(names.length, 'version')} of ${image.gallery}/${image.name}`,
    text: `${nameList(names, 30)} will be deleted in all regions.`,
    fields: [await permanence(image.gallery), inUse.length > 0 && notice('warn', 'Some are in use', inUse)],
    verb: 'Delete',
    danger: true,
    command: () => `for v in ${names.join(' ')}; do ${cli('version', 'delete')} ${image.gallery}/${image.name}/"$v"; done`,
    preview: () => selectionHoldersNotice(image, names),
    run: async (_, { report, signal }) => {
      const refused = [];
      for (const [i, name] of names.entries()) {
        signal.throwIfAborted();
        report([bar('info', 'Deletion progress', i / names.length), detail(`Deleting ${name}`)]);
        try {
          await v1(resourcePath(image.gallery, image.name, name), { method: 'DELETE' });
          onDeleted(name);
        } catch (error) {
          if (!(error instanceof ApiError) || ![403, 404, 409].includes(error.status)) throw error;
          if (error.status === 404) onDeleted(name); // by someone else
          else refused.push(h('div', {}, h('strong', {}, name), `: ${error.message}`));
        }
      }
      return refused.length > 0 && notice('warn', `Deleted ${names.length - refused.length}, kept ${refused.length}`, refused);
    },
  });
}
