import { list, v1, v1List } from '../lib/api.js';
import { confirmAction } from '../lib/dialog.js';
import { h } from '../lib/dom.js';
import { ago, count, isPast, lastSegment, nameList, number, targetText } from '../lib/format.js';
import { CREATE_VERSION, imageAction, permissions, versionAction } from '../lib/permissions.js';
import { refreshSecondsFor } from '../lib/progress.js';
import { href, param, resourcePath } from '../lib/route.js';
import { cli } from '../lib/session.js';
import { breadcrumbs, button, card, detail, facts, heading, link, notice, table, tabs, tags, time } from '../lib/widgets.js';
import { write } from '../lib/writes.js';
import { channelsCard } from './channels.js';
import { versionsCard } from './image-versions.js';
import { retentionNotice, retentionText } from './retention.js';

const MAX_DELETED_ROWS = 25;
const actions = () => import('./image-actions.js');

/** @param {Definition} image @param {Can} can @param {string} current the label of the open tab */
export function imageHeader(image, can, current) {
  const path = resourcePath(image.gallery, image.name);
  const publish = async (/** @type {'file' | 'url'} */ source) => (await import('./publish.js')).publish(image, source);
  return [
    breadcrumbs(image.gallery, image.name),
    heading(image.name, [image.description, ' ', tags(image.tags)],
      !image.name.startsWith('@') && (can(versionAction(image.name, 'write')) || can(CREATE_VERSION)) &&
        [button('Upload file', () => publish('file'), 'primary'), button('Import URL', () => publish('url'))],
      can(imageAction(image.name, 'write')) && button('Edit', async () => (await actions()).editImage(image)),
      can(imageAction(image.name, 'delete')) && button('Delete', async () => (await actions()).deleteImage(image), 'danger')),
    tabs('Image', { Versions: href(path), Policies: href(`${path}/policies`), Activity: href('/activity', { scope: image.id }) }, current),
  ];
}

/** @param {string} gallery @param {string} name @returns {Promise<View>} */
export default async function imageView(gallery, name) {
  const path = resourcePath(gallery, name);
  /** @type {[VersionPage, Definition]} */
  const [page, image] = await Promise.all([list('versions', { gallery, image: name }), v1(path)]);
  const can = await permissions(image.id);
  const readsVersions = can(versionAction(name, 'read'));
  /** @type {[Channel[], Child]} */
  const [channels, deleted] = await Promise.all([
    readsVersions ? v1List(`${path}/channels`) : [], readsVersions && deletedVersions(gallery, name, can),
  ]);
  return {
    title: `${gallery}/${name}`,
    refreshSeconds: page.rows.some((row) => row.importing) ? 1 : refreshSecondsFor(page.rows.flatMap((version) => version.cells)),
    content: [
      imageHeader(image, can, 'Versions'),
      page.withoutLatest && notice('warn', `No latest version in ${nameList(page.withoutLatest)}`,
        'Every version there is excluded or revoked, so pulls of latest fail. Include a version, or publish a new one.'),
      page.mirrorProblem && notice('warn', link(href(`${resourcePath(gallery)}/mirrors`), 'The mirror of this image is failing'), page.mirrorProblem),
      retentionNotice(page.retentionBlocked),
      isPast(image.endOfLifeDate) && notice('warn', 'This image is past its end of life'),
      imageFacts(image, page),
      channelsCard(image, channels, page, can), versionsCard(image, page, can), deleted,
    ],
  };
}

/** @param {Definition} image @param {VersionPage} page */
function imageFacts(image, page) {
  const { locks } = page;
  const policy = (/** @type {string} */ text) => link(href(`${resourcePath(image.gallery, image.name)}/policies`), text);
  const share = (/** @type {number} */ part) => (part ? `${number(part)} of ${count(page.versions, 'version')}` : 'None');
  const encryption = [image.requireEncryption && 'required', image.defaultEncryptionSet && `default ${lastSegment(image.defaultEncryptionSet)}`];
  return facts({
    'Platform': [image.osType, image.architecture, image.hyperVGeneration].filter(Boolean).join(' · '),
    'Identifier': [image.publisher, image.offer, image.sku].filter(Boolean).join(':'),
    'End of life': image.endOfLifeDate?.slice(0, 10) ?? 'None',
    'Default regions': image.defaultRegions && policy(nameList(image.defaultRegions.map(targetText), 3)),
    'Encrypted': !image.name.startsWith('@') && policy([share(page.encrypted), ...encryption].filter(Boolean).join(', ')),
    'Signed': share(page.signed),
    'Retention': policy(retentionText(page.retention)),
    'Locks': locks && policy(nameList([...locks.levels ?? [], ...locks.versions ? [`On ${share(locks.versions)}`] : []]) || 'None'),
    'Downloads': page.lastDownloaded ? `${number(page.downloads)}, last ${ago(page.lastDownloaded)}` : 'None',
  });
}

/** @param {string} gallery @param {string} image @param {Can} can */
async function deletedVersions(gallery, image, can) {
  const path = `${resourcePath(gallery, image)}/deleted-versions`;
  /** @type {DeletedVersion[]} */
  const all = await v1List(path);
  const deleted = all.filter(({ name }) => name.includes(param('q'))).sort((a, b) => b.deleted.localeCompare(a.deleted));
  const restore = (/** @type {string} */ name) => confirmAction({
    title: `Restore ${gallery}/${image}/${name}`,
    verb: 'Restore',
    command: () => cli('version', 'restore', `${gallery}/${image}/${name}`),
    request: () => write('POST', `${path}/${name}/restore`),
  });
  const purge = (/** @type {string} */ name) => confirmAction({
    title: `Purge ${gallery}/${image}/${name}`,
    verb: 'Purge',
    danger: true,
    command: () => cli('version', 'purge', `${gallery}/${image}/${name}`),
    request: () => write('DELETE', `${path}/${name}`),
  });
  const more = deleted.length - MAX_DELETED_ROWS;
  return deleted.length > 0 && card('Deleted versions', more > 0 && detail(`Search above to find ${more} older ones`),
    table('Deleted versions', ['Version', 'Deleted', 'By', 'Restorable until', ''], deleted.slice(0, MAX_DELETED_ROWS).map((row) => [
      row.name, time(row.deleted), row.deletedBy, time(row.expires),
      h('div.actions', {}, can(versionAction(image, 'write')) && button('Restore', () => restore(row.name)),
        can(versionAction(image, 'purge/action')) && button('Purge', () => purge(row.name), 'danger')),
    ])));
}
