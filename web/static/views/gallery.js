import { list, regionNames, v1 } from '../lib/api.js';
import { h } from '../lib/dom.js';
import { count } from '../lib/format.js';
import { noMatches, searchBox } from '../lib/forms.js';
import { permissions } from '../lib/permissions.js';
import { matrixCell, refreshSecondsFor } from '../lib/progress.js';
import { href, resourcePath } from '../lib/route.js';
import { cli } from '../lib/session.js';
import { breadcrumbs, card, detail, empty, heading, link, pager, table, tags } from '../lib/widgets.js';

/** @param {Gallery} gallery @param {string} current the label of the open tab */
export function galleryHeader({ id, name, description, tags: all }, current) {
  const tabs = {
    'Images': href(resourcePath(name)),
    'Sharing, roles and locks': href(`${resourcePath(name)}/access`),
    'Activity': href('/activity', { scope: id }),
  };
  return [
    breadcrumbs(name), heading(name, [description, ' ', tags(all)]),
    h('nav.tabs', { 'aria-label': 'Gallery' },
      Object.entries(tabs).map(([label, address]) => h('a', { href: address, 'aria-current': label === current && 'page' }, label))),
  ];
}

/** @param {string} name @returns {Promise<View>} */
export default async function gallery(name) {
  /** @type {[Page<ImageRow>, string[]]} */
  const [page, regions] = await Promise.all([list('images', { gallery: name }), regionNames()]);
  const can = await permissions(page.scope);
  const rows = page.rows.map(({ name: image, osType, versions, newest, latest }) => [
    [link(href(resourcePath(name, image)), image), detail(`${osType} · ${count(versions, 'version')}`)],
    newest ? link(href(resourcePath(name, image, newest.name)), newest.name) : '–',
    ...regions.map((region) => [
      matrixCell(newest, region, latest[region] === newest?.name),
      latest[region] && latest[region] !== newest?.name && detail(`latest is ${latest[region]}`),
    ]),
  ]);
  const none = noMatches() ||
    empty('No images yet', 'Publishing a version creates its image.', cli('publish', 'disk.qcow2', `${name}/debian/1.0.0`));
  return {
    title: name,
    refreshSeconds: refreshSecondsFor(page.rows.flatMap((image) => image.newest?.cells ?? [])),
    content: [
      can('Microsoft.Compute/galleries/read')
        ? galleryHeader(await v1(resourcePath(name)), 'Images')
        : [breadcrumbs(name), heading(name, '')],
      card('Images and applications', searchBox('Search images'),
        table('Images', ['Name', 'Newest', ...regions], rows, none), pager(page)),
    ],
  };
}
