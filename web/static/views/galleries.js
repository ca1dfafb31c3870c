import { list } from '../lib/api.js';
import { noMatches, searchBox } from '../lib/forms.js';
import { href, resourcePath } from '../lib/route.js';
import { cli } from '../lib/session.js';
import { badge, card, detail, empty, heading, link, pager, table } from '../lib/widgets.js';

/** @returns {Promise<View>} */
export default async function galleries() {
  /** @type {Page<GalleryRow>} */
  const page = await list('galleries');
  const rows = page.rows.map(({ name, description, images, group, location, sharing }) => [
    [link(href(resourcePath(name)), name), detail(description)], images, group, location,
    sharing && badge(sharing === 'Private' ? 'plain' : 'info', sharing === 'Groups' ? 'Shared' : sharing),
  ]);
  const none = noMatches() || empty('No galleries that you can read',
    'Publishing an image creates its gallery. To see existing ones, choose another subscription or ask an owner for a role.',
    cli('publish', 'disk.qcow2', 'prod/debian/1.0.0'));
  return {
    title: 'Galleries',
    content: [
      heading('Galleries', ''),
      card('In this subscription', searchBox('Search galleries'),
        table('Galleries', ['Name', 'Images', 'Resource group', 'Home region', 'Sharing'], rows, none), pager(page)),
    ],
  };
}
