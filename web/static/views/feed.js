import { list, v1, v1List } from '../lib/api.js';
import { confirmAction } from '../lib/dialog.js';
import { h } from '../lib/dom.js';
import { count, nameList } from '../lib/format.js';
import { filterMenu } from '../lib/forms.js';
import { href, navigate, param, resourcePath, withParams } from '../lib/route.js';
import { cli, session } from '../lib/session.js';
import { button, card, copyable, detail, empty, facts, heading, link, notice, tabs, time } from '../lib/widgets.js';
import { write } from '../lib/writes.js';
import { fileURL, listedNameOf, PLATFORMS } from './feed-snippets.js';
import { accessBadge, imageNames, SHARE } from './feeds.js';
import { loadGallery } from './gallery.js';

/** @param {string} _ the gallery, which the feed names itself @param {string} name @returns {Promise<View>} */
export default async function feedView(_, name) {
  /** @type {Feed} */
  const feed = await v1(`/feeds/${encodeURIComponent(name)}`);
  const [[, can], images] = await Promise.all([loadGallery(feed.gallery), feed.images ?? imageNames(feed.gallery)]);
  const path = resourcePath(feed.gallery);
  return {
    title: `Feed ${feed.name}`,
    refreshSeconds: feed.pendingVersions > 0 ? 1 : 15,
    content: [
      h('nav.breadcrumbs', { 'aria-label': 'Breadcrumbs' }, [link(href('/galleries'), 'Galleries'), link(href(path), feed.gallery),
        link(href(`${path}/feeds`), 'Feeds'), feed.name].map((part) => h('span', {}, part))),
      heading(`Feed ${feed.name}`, accessBadge(feed),
        can(SHARE) && [!feed.anonymous && button('Rotate secret', () => rotate(feed)), button('Delete', () => remove(feed), 'danger')]),
      feed.failure && notice('bad', 'The digests of a version cannot be computed', feed.failure),
      feed.pendingVersions > 0 && notice('info', `Computing the digests of ${count(feed.pendingVersions, 'version')}`,
        'A version is listed when its digests are ready.'),
      facts({
        'Images': feed.images ? nameList(feed.images) : 'All', 'Serves': count(feed.versions, 'version'),
        'Compression': feed.gzip ? 'zstd, gzip' : 'zstd', 'Created': time(feed.created), 'Secret rotated': feed.rotated && time(feed.rotated),
      }),
      images.length ? await usageCard(feed, images) : card('Use it', '', empty('No images yet', 'Add an image to the gallery.')),
      card('Addresses', '', h('div.body.stack', {},
        Object.entries({ 'Files': feed.filesUrl, 'OCI registry': feed.registry, 'Simplestreams': feed.simplestreamsUrl, 'Secret': feed.secret })
          .map(([label, text]) => text && h('div', {}, detail(label), masked(text, feed))))),
    ],
  };
}

/** The secrets and the long certificates are copied, but not shown. @param {string} text @param {Feed} feed */
function masked(text, { secret, simplestreamsUrl }) {
  const short = text.replace(/-----BEGIN CERTIFICATE-----[^']*/, '…certificates…');
  const secrets = secret ? [secret, simplestreamsUrl?.split('/').pop() || secret] : [];
  return copyable(text, secrets.reduce((shown, hidden) => shown.replaceAll(hidden, '••••••••'), short));
}

/** @param {Feed} feed @param {string[]} images */
async function usageCard(feed, images) {
  const image = images.includes(param('image')) ? param('image') : images[0];
  /** @type {Channel[]} */
  const channels = await v1List(`${resourcePath(feed.gallery, image)}/channels`);
  const names = channels.map((channel) => channel.name);
  const releases = names.includes('stable') ? [...new Set(['stable', 'latest', ...names])] : ['latest', ...names];
  const release = releases.includes(param('release')) ? param('release') : releases[0];
  const platform = PLATFORMS.find(({ name }) => name === param('platform')) ?? PLATFORMS[0];
  /** @type {string[]} */
  const cas = param('trust') ? [] : await list('cas');
  const source = { feed, image, listedName: await listedNameOf(image), release, cas: cas.join('').trim() };
  /** @type {Version | undefined} */
  const version = await v1(resourcePath(feed.gallery, image, release)).catch(() => undefined); // the region may have none
  const served = version && !(feed.anonymous && version.encrypted);
  return card('Use it',
    [filterMenu('Image', 'image', [['', images[0]], ...images.slice(1)]), filterMenu('Release', 'release', [['', releases[0]], ...releases.slice(1)]),
      filterMenu('Certificates', 'trust', [['', 'With the cluster’s CA'], ['system', 'System CAs only']])],
    h('div.body.stack', {},
      served
        ? h('p', {}, `${release} is ${version.name} in ${session.user?.region}. `, (feed.anonymous || feed.secret) && feed.versions > 0 &&
          h('a', { href: fileURL(source) }, `Download ${image}-${release}.qcow2`))
        : notice('warn', `This feed does not serve ${image} ${release} in ${session.user?.region}`,
          version ? 'The version is encrypted, and anonymous feeds leave those out.' : 'The region has no complete version for it.'),
      tabs('Platform', Object.fromEntries(PLATFORMS.map(({ name }) => [name, withParams({ platform: name })])), platform.name),
      h('p', {}, platform.note, !feed.anonymous && !feed.secret && ' Replace SECRET with the feed’s secret, which an owner of the gallery can see.'),
      masked(platform.snippet(source), feed),
      !['curl', 'KubeVirt', 'oras'].includes(platform.name) &&
        detail(`${platform.name} fetches the image itself, so it must trust the certificate of this cluster.`)));
}

/** @param {Feed} feed */
function rotate({ name }) {
  confirmAction({
    title: `Rotate the secret of ${name}`,
    verb: 'Rotate',
    danger: true,
    command: () => cli('feed', 'rotate', name),
    request: () => write('POST', `/feeds/${name}/rotate`),
  });
}

/** @param {Feed} feed */
function remove({ name, gallery }) {
  confirmAction({
    title: `Delete the feed ${name}`,
    verb: 'Delete',
    danger: true,
    command: () => cli('feed', 'delete', name),
    request: () => write('DELETE', `/feeds/${name}`),
    done: () => navigate(href(`${resourcePath(gallery)}/feeds`)),
  });
}
