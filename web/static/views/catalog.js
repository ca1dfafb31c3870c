import { regionNames, v1List } from '../lib/api.js';
import { confirmAction } from '../lib/dialog.js';
import { regionsByVersion } from '../lib/channel-regions.js';
import { h } from '../lib/dom.js';
import { bytes, galleryLabel, nameList, sum, uniqueName } from '../lib/format.js';
import { filterMenu, noMatches, searchBox, selectField, textField } from '../lib/forms.js';
import { href, param, resourcePath, versionPath } from '../lib/route.js';
import { cli } from '../lib/session.js';
import { badge, button, card, copyable, empty, externalLink, facts, heading, link, pager, time } from '../lib/widgets.js';
import { write } from '../lib/writes.js';

const PAGE_SIZE = 24;
const KINDS = ['shared', 'community'];

/** @param {CatalogImage} image */
const isCommunity = ({ gallery }) => gallery.startsWith('community:');

/** @returns {Promise<View>} */
export default async function catalog() {
  const only = KINDS.find((kind) => kind === param('kind'));
  /** @type {[string[], ...CatalogImage[][]]} */
  const [regions, ...lists] =
    await Promise.all([regionNames(), ...(only ? [only] : KINDS).map((kind) => v1List(`/catalog/${kind}`, { region: param('region') }))]);
  const images = lists.flat().filter((image) => [image.name, uniqueName(image.gallery), image.publisher, image.offer, image.sku, image.osType]
    .join(' ').toLowerCase().includes(param('q').trim().toLowerCase()));
  const pages = Math.ceil(images.length / PAGE_SIZE);
  const page = Math.max(1, Math.min(pages, parseInt(param('page')) || 1));
  const cards = await Promise.all(images.slice((page - 1) * PAGE_SIZE, page * PAGE_SIZE).map(imageCard));
  return {
    title: 'Catalog',
    refreshSeconds: 60,
    content: [
      heading(only === 'shared' ? 'Shared with you' : 'Catalog',
        images.some(isCommunity) ? 'Community images are not verified. Use only those whose publisher you trust.' : '',
        filterMenu('Catalog', 'kind', [['', 'Shared and community'], ['shared', 'Shared with me'], ['community', 'Community']]),
        filterMenu('Region', 'region', [['', 'Any region'], ...regions]), searchBox('Search the catalog')),
      images.length
        ? h('div.columns', {}, cards)
        : h('div.card', {}, noMatches() || (only || param('region')
          ? empty('No images match', link(href('/catalog'), 'Clear the filters'))
          : empty('No images here yet', 'To offer yours, open a gallery and choose its Access tab.'))),
      pager({ page, pages, total: images.length }),
    ],
  };
}

/** @param {CatalogImage} image */
async function imageCard(image) {
  const community = isCommunity(image);
  const { latest } = image;
  /** @type {Channel[]} */
  const channels = await v1List(`${resourcePath(latest.gallery, latest.image)}/channels`);
  const [disk] = latest.disks ?? [];
  const download = disk && button('Download URL', async () => (await import('./version-actions.js')).createDownloadURL(latest, disk));
  const origin = community ? badge('warn', 'community') : badge('plain', 'shared with you');
  return card([link(href(resourcePath(image.gallery, image.name)), image.name), ' ', origin],
    [badge('info', latest.latestIn?.length ? `latest ${latest.name}` : latest.name), download, community && button('Report', () => report(latest))],
    facts({
      'Platform': `${image.osType} · ${image.architecture} · ${image.hyperVGeneration}`,
      'Size': bytes(sum((latest.disks ?? []).map((disk) => disk.size ?? 0))),
      'Published': time(latest.published),
      'Regions': nameList(latest.targetRegions.map((region) => region.name)),
      'Channels': channels.length > 0 && channels.map(({ name, regions }) =>
        badge('ok', `${name} ${regionsByVersion(regions, 'version').map(({ version }) => version).join(', ')}`)),
      'Identifier': `${image.publisher}:${image.offer}:${image.sku}`,
      'Gallery': h('span', { title: uniqueName(image.gallery) }, galleryLabel(image.gallery)),
      'Publisher': externalLink(image.publisherUri),
      'Contact': image.publisherContact,
      'Legal agreement': externalLink(image.eula),
    }),
    copyable(cli('pull', latest.id, '-o', 'disk.raw')));
}

/** @param {Version} version */
export function report(version) {
  confirmAction({
    title: `Report ${version.image} ${version.name}`,
    verb: 'Report',
    fields: [
      selectField('Category', 'category', [['ImageFlaggedUnsafe', 'Unsafe image'], ['CopyrightValidation', 'Copyright violation'],
        ['IpTheft', 'Theft of intellectual property'], 'Other']),
      textField('Details', 'details'),
    ],
    command: ({ category, details }) => cli('community', 'report', version.id, '--category', category, '--details', details || 'TEXT'),
    request: (body) => write('POST', `${versionPath(version)}/report`, { body }),
  });
}
