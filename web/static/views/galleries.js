import { list } from '../lib/api.js';
import { noMatches, searchBox } from '../lib/forms.js';
import { href, resourcePath } from '../lib/route.js';
import { badge, button, card, detail, empty, heading, link, pager, table } from '../lib/widgets.js';

/** @returns {Promise<View>} */
export default async function galleries() {
  /** @type {Page<GalleryRow> & {groups?: string[]}} */
  const page = await list('galleries');
  const { groups } = page;
  const rows = page.rows.map((row) => [
    [link(href(resourcePath(row.name)), row.name), detail(row.description)], row.images, row.group, row.location, sharingBadges(row),
  ]);
  const none = noMatches() || (groups
    ? empty('No galleries yet', 'Create a gallery, add an image to it, and upload its first version.')
    : empty('No galleries that you can read', ['Choose another subscription, ask an owner for a role, or see ',
      link(href('/catalog', { kind: 'shared' }), 'what is shared with you'), '.']));
  return {
    title: 'Galleries',
    content: [
      heading('Galleries', '',
        groups && button('New gallery', async () => (await import('./gallery-actions.js')).createGallery(groups), 'primary')),
      card('In this subscription', searchBox('Filter galleries'),
        table('Galleries', ['Name', 'Images', 'Resource group', 'Home region', 'Sharing'], rows, none), pager(page)),
    ],
  };
}

/** A feed serves a gallery whatever its sharing mode is. @param {GalleryRow} row */
function sharingBadges({ sharing, feeds, anonymous }) {
  if (sharing === 'Private' && !feeds) return badge('plain', 'Private');
  return [
    sharing && sharing !== 'Private' && badge('info', sharing === 'Groups' ? 'Shared' : sharing),
    anonymous ? badge('warn', 'Anonymous feed') : Boolean(feeds) && badge('info', 'Feed with a secret'),
  ];
}
