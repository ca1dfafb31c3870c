import { v1List } from '../lib/api.js';
import { confirmAction } from '../lib/dialog.js';
import { count, nameList } from '../lib/format.js';
import { checkbox, fieldset, textField } from '../lib/forms.js';
import { listCard } from '../lib/paging.js';
import { namePicker, pickedNames } from '../lib/pickers.js';
import { href, navigate, param, resourcePath } from '../lib/route.js';
import { cli } from '../lib/session.js';
import { badge, button, detail, empty, link, prose, time } from '../lib/widgets.js';
import { write } from '../lib/writes.js';
import { galleryHeader, loadGallery } from './gallery.js';

export const SHARE = 'Microsoft.Compute/galleries/share/action';

/** @param {Feed} feed */
const feedAddress = ({ gallery, name }) => href(`${resourcePath(gallery)}/feeds/${encodeURIComponent(name)}`);

/** @param {Feed} feed */
export const accessBadge = ({ anonymous }) => (anonymous ? badge('warn', 'anonymous') : badge('plain', 'private'));

/** @param {string} gallery */
export async function imageNames(gallery) {
  /** @type {Definition[]} */
  const images = await v1List(`${resourcePath(gallery)}/images`);
  return images.map(({ name }) => name).filter((name) => !name.startsWith('@'));
}

/** @param {string} name @returns {Promise<View>} */
export default async function feedsView(name) {
  /** @type {[[Gallery, Can], Feed[]]} */
  const [[gallery, can], feeds] = await Promise.all([loadGallery(name), v1List('/feeds')]);
  return {
    title: `Feeds of ${name}`,
    content: [galleryHeader(gallery, can, 'Feeds'), listCard({
      title: 'Feeds',
      columns: ['Name', 'Access', 'Images', 'Serves', 'Created'],
      items: feeds.filter((feed) => feed.gallery === gallery.name && feed.subscription === param('subscription')),
      texts: (feed) => [feed.name, ...feed.images ?? []],
      row: (feed) => [
        link(feedAddress(feed), feed.name), accessBadge(feed), prose(feed.images ? nameList(feed.images) : 'All'),
        [count(feed.versions, 'version'), feed.pendingVersions > 0 && detail(`${feed.pendingVersions} waiting for digests`), detail(feed.failure)],
        time(feed.created),
      ],
      actions: can(SHARE) && button('New feed', () => create(gallery), 'primary'),
      whenEmpty: empty('No feeds', 'A feed lets KubeVirt, Incus, Proxmox, OpenStack and curl read this gallery at addresses that do not expire.'),
    })],
  };
}

/** @param {Gallery} gallery */
async function create({ name: gallery }) {
  const images = await imageNames(gallery);
  confirmAction({
    title: `New feed of ${gallery}`,
    text: 'A feed serves files, an OCI registry and simplestreams. Its settings cannot change later.',
    verb: 'Create',
    fields: [
      textField('Name (lowercase letters, digits and dashes)', 'name', { value: gallery.toLowerCase().replace(/[._]+/g, '-').slice(0, 63) }),
      images.length > 0 && fieldset('Images', 'With none selected, the feed serves all images, including future ones.', namePicker(images, [])),
      checkbox('Anonymous: anyone who can reach a node can read it; encrypted versions are left out', 'anonymous'),
      checkbox('Offer gzip as well as zstd: smaller downloads for most registry clients, more CPU time', 'gzip'),
    ],
    command: (values) => cli('feed', 'create', values.name || 'NAME', `--gallery=${gallery}`,
      ...pickedNames(images, values).map((image) => `--image=${image}`), values.anonymous && '--anonymous', values.gzip && '--gzip'),
    request: (values) => write('POST', '/feeds', { body: {
      name: values.name, gallery, images: pickedNames(images, values), anonymous: Boolean(values.anonymous), gzip: Boolean(values.gzip),
    } }),
    done: (/** @type {Feed} */ feed) => navigate(feedAddress(feed)),
  });
}
