// An image of a shared or community gallery, as its consumers see it.
import { list, v1, v1List } from '../lib/api.js';
import { h } from '../lib/dom.js';
import { bytes, count, galleryLabel, isPast, nameList, uniqueName } from '../lib/format.js';
import { noMatches, searchBox } from '../lib/forms.js';
import { href, resourcePath } from '../lib/route.js';
import { cli } from '../lib/session.js';
import { badge, card, copyable, detail, empty, facts, heading, link, notice, pager, table, time } from '../lib/widgets.js';
import { position } from './channels.js';
import { aliasBadge, stateBadges } from './version-badges.js';

/** @param {string} gallery shared:NAME or community:NAME @param {string} image @param {string} [version] */
export function catalogBreadcrumbs(gallery, image, version) {
  const kind = gallery.startsWith('shared:') ? 'shared' : '';
  return h('nav.breadcrumbs', { 'aria-label': 'Breadcrumbs' }, [
    link(href('/catalog', { kind }), kind ? 'Shared with you' : 'Catalog'),
    link(href('/catalog', { kind, q: uniqueName(gallery) }), galleryLabel(gallery)),
    ...version ? [link(href(resourcePath(gallery, image)), image), version] : [image],
  ].map((crumb) => h('span', {}, crumb)));
}

/** @param {string} gallery @param {string} name @returns {Promise<View>} */
export default async function sharedImageView(gallery, name) {
  const path = resourcePath(gallery, name);
  /** @type {[Definition, Channel[], Page<SharedVersionRow>]} */
  const [image, channels, page] = await Promise.all([v1(path), v1List(`${path}/channels`), list('shared-versions', { gallery, image: name })]);
  const rows = page.rows.map((version) => [
    h('div.prose.wrap', {}, link(href(resourcePath(gallery, name, version.name)), version.name),
      version.aliases?.map((alias) => aliasBadge(alias.name, alias.regions, version.regions)), stateBadges(version)),
    time(version.published), bytes(version.size),
    version.regions > version.regionNames.length ? count(version.regions, 'region') : nameList(version.regionNames),
  ]);
  return {
    title: `${galleryLabel(gallery)}/${name}`,
    refreshSeconds: 30,
    content: [
      catalogBreadcrumbs(gallery, name),
      heading(name, gallery.startsWith('community:') ? 'Community images are not verified. Use only those whose publisher you trust.' : ''),
      isPast(image.endOfLifeDate) && notice('warn', 'This image is past its end of life'),
      facts({
        'Platform': `${image.osType} · ${image.architecture} · ${image.hyperVGeneration}`,
        'Identifier': `${image.publisher}:${image.offer}:${image.sku}`,
        'Gallery': uniqueName(gallery),
        'End of life': image.endOfLifeDate?.slice(0, 10) ?? 'None',
      }),
      channels.length > 0 && card('Channels', '',
        table('Channels', ['Channel', 'Serves'], channels.map((channel) => [badge('ok', channel.name), position(channel)])),
        h('div.body', {}, detail('To download what a channel serves in your region'),
          copyable(cli('pull', `${image.id}/Versions/${(channels.find((c) => c.name === 'stable') ?? channels[0]).name}`, '-o', 'disk.raw')))),
      card(count(page.total, 'version'), searchBox('Version or channel'),
        table('Versions', ['Version', 'Published', 'Size', 'Regions'], rows,
          noMatches() || empty('No versions', 'The publisher offers none at the moment.')), pager(page)),
    ],
  };
}
