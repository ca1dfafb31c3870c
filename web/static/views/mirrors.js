import { ApiError, v1, v1List } from '../lib/api.js';
import { confirmAction } from '../lib/dialog.js';
import { h } from '../lib/dom.js';
import { ago, parsePeriod, period } from '../lib/format.js';
import { checkbox, fieldRow, optionalField, periodField, selectField, textArea, textField } from '../lib/forms.js';
import { listCard } from '../lib/paging.js';
import { imageAction } from '../lib/permissions.js';
import { importView } from '../lib/progress.js';
import { href, resourcePath } from '../lib/route.js';
import { cli } from '../lib/session.js';
import { badge, button, detail, empty, link, prose } from '../lib/widgets.js';
import { perform, write } from '../lib/writes.js';
import { imageNames } from './feeds.js';
import { galleryHeader, loadGallery } from './gallery.js';
import { createImage } from './image-actions.js';

const MAX_WATCHED_IMPORTS = 10; // each takes a request per second

/** @type {Record<string, Tone>} */
const TONES = { checking: 'info', importing: 'info', current: 'ok', behind: 'warn', failing: 'bad', waiting: 'warn' };

/** @param {string} gallery @param {string} image */
const mirrorPath = (gallery, image) => `${resourcePath(gallery, image)}/mirror`;

/** A mirror has no etag, so an edit compares these. @param {Mirror} mirror */
const settingsOf = ({ url, checksums, member, intervalSeconds, location, keyring }) =>
  JSON.stringify([url, checksums, member, intervalSeconds, location, keyring]);

/** A query often holds a signature or a token, and the path of a Loggia feed its secret. @param {string} url */
const redacted = (url) => url.replace(/\?.*/, '?REDACTED').replace(/loggia-feed\.[0-9a-f]{8}-[\w.-]*/g, 'loggia-feed.REDACTED');

/** @param {Mirror} mirror */
const skipped = ({ offered, offeredRevoked, version }) => offered && (offeredRevoked || offered !== version) &&
  `The source has the content of ${offeredRevoked ? 'revoked ' : ''}version ${offered}, which is not imported again.`;

/** The version may not exist yet, or the user may not read it. @param {Mirror} mirror @returns {Promise<ImportStatus[] | undefined>} */
const importsOf = async ({ gallery, image, importing }) =>
  (importing ? v1(`${resourcePath(gallery, image, importing)}/status`).then((status) => status.imports, () => undefined) : undefined);

/** @param {string} name @returns {Promise<View>} */
export default async function mirrorsView(name) {
  /** @type {[[Gallery, Can], Mirror[]]} */
  const [[gallery, can], all] = await Promise.all([loadGallery(name), v1List('/mirrors')]);
  const mirrors = all.filter((mirror) => mirror.gallery === gallery.name);
  const running = mirrors.filter((mirror) => mirror.importing).slice(0, MAX_WATCHED_IMPORTS);
  const imports = new Map(await Promise.all(running.map(async (mirror) => /** @type {const} */ ([mirror, await importsOf(mirror)]))));
  const may = (/** @type {string} */ verb) => can(imageAction('', `mirrors/${verb}`));
  return {
    title: `Mirrors of ${name}`,
    refreshSeconds: mirrors.some(({ state }) => TONES[state] === 'info') ? 1 : 5,
    content: [galleryHeader(gallery, can, 'Mirrors'), listCard({
      title: 'Mirrors',
      columns: ['Image', 'Source', 'State', 'Last version', ''],
      items: mirrors,
      texts: ({ image, url, state }) => [image, url, state],
      row: (mirror) => [
        link(href(resourcePath(name, mirror.image)), mirror.image),
        [prose(redacted(mirror.url)), detail(`Every ${period(mirror.intervalSeconds)}`, mirror.checked && `, last checked ${ago(mirror.checked)}`)],
        [badge(TONES[mirror.state] ?? 'plain', mirror.state), mirror.importing, detail(mirror.waiting ?? mirror.error ?? skipped(mirror)),
          mirror.passedOver && detail(`${mirror.passedOver} is newer and has no match.`), imports.get(mirror)?.map(importView)],
        mirror.version && link(href(resourcePath(name, mirror.image, mirror.version)), mirror.version),
        h('div.actions', {}, may('sync/action') && button('Check now', () => sync(mirror)),
          may('write') && button('Edit', () => edit(name, [], mirror)), may('delete') && button('Remove', () => remove(mirror), 'danger')),
      ],
      actions: may('write') && [
        can(imageAction('', 'write')) && button('Mirror into a new image', () => createImage(name, (image) => edit(name, [image.name]))),
        button('New mirror', () => create(name, mirrors), 'primary'),
      ],
      whenEmpty: empty('No mirrors', 'A mirror imports each new build of a vendor’s image as a version.'),
    })],
  };
}

/** @param {string} gallery @param {Mirror[]} mirrors */
async function create(gallery, mirrors) {
  const images = (await imageNames(gallery)).filter((name) => !mirrors.some(({ image }) => image === name));
  if (!images.length) throw new Error('Each image can have one mirror. Create an image for this one first.');
  edit(gallery, images);
}

/** @param {string} gallery @param {string[]} images to choose from @param {Mirror} [mirror] */
function edit(gallery, images, mirror) {
  confirmAction({
    title: mirror ? `Edit the mirror of ${gallery}/${mirror.image}` : `New mirror in ${gallery}`,
    text: 'Versions are added with your rights and the image’s defaults. Both origins must be in the nodes’ imports.allow. ' +
      'In their paths, * matches any part of a name, and the highest match wins.',
    verb: 'Save',
    fields: [
      !mirror && selectField('Image', 'image', images),
      textField('URL of the disk image', 'url', { type: 'url', value: mirror?.url }),
      optionalField('URL of its checksum list', 'checksums', { type: 'url', value: mirror?.checksums, placeholder: 'https://…/SHA512SUMS' }),
      fieldRow(periodField('Check every', 'interval', { required: true, value: period(mirror?.intervalSeconds ?? 6 * 3600) }),
        optionalField('Name of the disk, in an archive', 'member', { value: mirror?.member })),
      textArea('The vendor’s PGP public keys, to require a signature', 'keyring', mirror?.keyring,
        { 'required': Boolean(mirror?.keyring), 'data-unless': 'removeKeyring' }),
      Boolean(mirror?.keyring) && checkbox('Remove the keys and stop checking signatures', 'removeKeyring'),
    ],
    command: ({ image = mirror?.image, url, checksums, interval, member, keyring, removeKeyring }) => cli('mirror', 'create', `${gallery}/${image}`,
      `--url=${url || 'URL'}`, checksums && `--checksums=${checksums}`, `--interval=${interval}`, member && `--member=${member}`,
      removeKeyring ? '--remove-keyring' : keyring && '--keyring=vendor.asc', Boolean(mirror?.location) && `--location=${mirror?.location}`),
    request: ({ image, url, checksums, member, interval, keyring, removeKeyring }) =>
      write('PUT', mirrorPath(gallery, mirror?.image ?? image), { onlyNew: !mirror, body: { url, checksums, member, location: mirror?.location,
        intervalSeconds: parsePeriod(interval), ...(removeKeyring ? { removeKeyring: true } : { keyring: keyring || undefined }) } }),
    send: async ([planned]) => {
      if (mirror && settingsOf(await v1(mirrorPath(gallery, mirror.image))) !== settingsOf(mirror)) {
        throw new ApiError(412, 'The mirror has other settings now.');
      }
      await perform(planned);
    },
  });
}

/** @param {Mirror} mirror */
function sync({ gallery, image }) {
  confirmAction({
    title: `Check the source of ${gallery}/${image}`,
    verb: 'Check now',
    background: true,
    command: () => cli('mirror', 'sync', `${gallery}/${image}`),
    request: () => write('POST', `${mirrorPath(gallery, image)}/sync`),
  });
}

/** @param {Mirror} mirror */
function remove({ gallery, image }) {
  confirmAction({
    title: `Remove the mirror of ${gallery}/${image}`,
    verb: 'Remove',
    danger: true,
    command: () => cli('mirror', 'delete', `${gallery}/${image}`),
    request: () => write('DELETE', mirrorPath(gallery, image)),
  });
}
