import { list, regionNames, v1 } from '../lib/api.js';
import { confirmAction } from '../lib/dialog.js';
import { bytes, count } from '../lib/format.js';
import { noMatches, searchBox } from '../lib/forms.js';
import { permissions, versionAction } from '../lib/permissions.js';
import { matrixCell, refreshSecondsFor } from '../lib/progress.js';
import { href, param, resourcePath, versionPath } from '../lib/route.js';
import { cli } from '../lib/session.js';
import { badge, breadcrumbs, button, card, detail, empty, facts, heading, link, pager, table, tags, time } from '../lib/widgets.js';

const MAX_DELETED_ROWS = 25;

/** @param {string} gallery @param {string} image @returns {Promise<View>} */
export default async function imageView(gallery, image) {
  /** @type {[Page<VersionRow>, string[], Definition]} */
  const [page, regions, definition] =
    await Promise.all([list('versions', { gallery, image }), regionNames(), v1(resourcePath(gallery, image))]);
  const can = await permissions(page.scope);
  const rows = page.rows.map((version) => [
    [link(href(versionPath(version)), version.name), ' ', version.excluded && badge('plain', 'excluded from latest'),
      version.error && badge('bad', 'import failed'), detail(bytes(version.size), ' · ', time(version.published))],
    ...regions.map((region) => matrixCell(version, region, page.latest?.[region] === version.name)),
  ]);
  const publish = image.startsWith('@') ? cli('app', 'publish', '--help') : cli('publish', 'disk.qcow2', `${gallery}/${image}/1.0.0`);
  const latest = regions.map((region) => {
    const name = page.latest?.[region];
    return [`Latest in ${region}`, name ? link(href(resourcePath(gallery, image, name)), name) : 'None'];
  });
  return {
    title: `${gallery}/${image}`,
    refreshSeconds: refreshSecondsFor(page.rows.flatMap((version) => version.cells)),
    content: [
      breadcrumbs(gallery, image),
      heading(image, [definition.description, ' ', tags(definition.tags)], link(href('/activity', { scope: page.scope }), 'Activity')),
      facts({
        Platform: [definition.osType, definition.architecture, definition.hyperVGeneration].filter(Boolean).join(' · '),
        Identifier: [definition.publisher, definition.offer, definition.sku].filter(Boolean).join(':'),
        ...Object.fromEntries(latest),
      }),
      card(count(page.total, 'version'), searchBox('Search versions or tags'),
        table('Versions', ['Version', ...regions], rows, noMatches() || empty('No versions yet', 'Publish the first one.', publish)),
        pager(page)),
      can(versionAction(image, 'read')) && await deletedVersions(gallery, image, can),
    ],
  };
}

/** @param {string} gallery @param {string} image @param {Can} can */
async function deletedVersions(gallery, image, can) {
  const path = `${resourcePath(gallery, image)}/deleted-versions`;
  /** @type {List<DeletedVersion>} */
  const { value } = await v1(path);
  const deleted = value.filter(({ name }) => name.includes(param('q'))).sort((a, b) => b.deleted.localeCompare(a.deleted));
  const restore = (/** @type {string} */ name) => confirmAction({
    title: `Restore ${gallery}/${image}/${name}`,
    text: 'The version becomes available again, and can become latest.',
    verb: 'Restore',
    command: () => cli('version', 'restore', `${gallery}/${image}/${name}`),
    run: () => v1(`${path}/${name}/restore`, { method: 'POST' }),
  });
  const more = deleted.length - MAX_DELETED_ROWS;
  return deleted.length > 0 && card('Deleted versions', more > 0 && detail(`Search above to find ${more} older ones`),
    table('Deleted versions', ['Version', 'Deleted', 'By', 'Restorable until', ''], deleted.slice(0, MAX_DELETED_ROWS).map((row) => [
      row.name, time(row.deleted), row.deletedBy, time(row.expires),
      can(versionAction(image, 'write')) && button('Restore', () => restore(row.name)),
    ])));
}
