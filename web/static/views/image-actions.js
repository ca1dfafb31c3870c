import { armList, regionNames } from '../lib/api.js';
import { confirmAction } from '../lib/dialog.js';
import { lastSegment, targetText } from '../lib/format.js';
import { checkbox, fieldRow, fieldset, moreOptions, optionalField, selectField, textField } from '../lib/forms.js';
import { pickedTargets, targetPicker, targetsFirst } from '../lib/pickers.js';
import { href, navigate, param, resourcePath } from '../lib/route.js';
import { cli } from '../lib/session.js';
import { changedTags, tagFlags, tagsField } from '../lib/tags.js';
import { write } from '../lib/writes.js';

const MAX_OFFER = 64;

/** @param {string} [stored] */
export const endOfLifeField = (stored) => optionalField('End of life (UTC)', 'endOfLife', { type: 'date', value: stored?.slice(0, 10) });

/** Returns undefined if the date is unchanged. The zero time removes it. @param {string} date @param {string} [stored] */
export const changedEndOfLife = (date, stored = '') => (date === stored.slice(0, 10) ? undefined : `${date || '0001-01-01'}T00:00:00Z`);

/** @param {string} date @param {string} [stored] */
export const endOfLifeFlag = (date, stored) => Boolean(changedEndOfLife(date, stored)) && `--end-of-life=${date || 'none'}`;

/** The sets that the user may read, and the current one. @param {string} [current] @returns {Promise<[id: string, name: string][]>} */
export async function encryptionSets(current) {
  /** @type {{id: string}[]} */
  const sets = await armList(`/subscriptions/${param('subscription')}/providers/Microsoft.Compute/diskEncryptionSets`).catch(() => []);
  const others = sets.map(({ id }) => id).filter((id) => id.toLowerCase() !== current?.toLowerCase());
  return (current ? [current, ...others] : others).map((id) => [id, lastSegment(id)]);
}

/** @param {string} gallery @param {Record<string, string>} values */
function createCommand(gallery, { name, description, osType, architecture, hyperVGeneration, osState, publisher, offer, sku, tags }) {
  return cli('image', 'create', `${gallery}/${name || 'NAME'}`, `--os-type=${osType}`, `--architecture=${architecture}`,
    `--generation=${hyperVGeneration}`, `--os-state=${osState}`,
    ...Object.entries({ description, publisher, offer, sku }).map(([flag, text]) => text && `--${flag}=${text}`), ...tagFlags(tags));
}

/** @param {string} gallery @param {Record<string, string>} values */
function putImage(gallery, { name, description, osType, architecture, hyperVGeneration, osState, publisher, offer, sku, tags }) {
  return write('PUT', resourcePath(gallery, name), { onlyNew: true, body: {
    description, osType, architecture, hyperVGeneration, osState, tags: changedTags(tags),
    publisher: publisher || gallery,
    offer: offer || name.slice(0, MAX_OFFER).replace(/\.+$/, ''),
    sku: sku || (!offer && name.slice(MAX_OFFER)) || 'default',
  } });
}

/** @param {string} gallery @param {(image: Definition) => void} [next] by default, the image's page opens */
export function createImage(gallery, next = ({ name }) => navigate(href(resourcePath(gallery, name)))) {
  confirmAction({
    title: `New image in ${gallery}`,
    text: 'An image holds the versions of one system. Its platform and identifier cannot change later.',
    verb: 'Create',
    fields: [
      textField('Name (letters, digits, dots, dashes and underscores)', 'name'),
      optionalField('Description', 'description'),
      fieldRow(selectField('Operating system', 'osType', ['Linux', 'Windows']), selectField('Architecture', 'architecture', ['x64', 'Arm64'])),
      fieldRow(selectField('Firmware', 'hyperVGeneration', [['V2', 'UEFI (V2)'], ['V1', 'BIOS (V1)']]),
        selectField('State', 'osState', ['Generalized', 'Specialized'])),
      moreOptions(fieldRow(optionalField('Publisher', 'publisher', { placeholder: gallery }),
        optionalField('Offer', 'offer', { placeholder: 'The name' }), optionalField('SKU', 'sku', { placeholder: 'default' })), tagsField()),
    ],
    command: (values) => createCommand(gallery, values),
    request: (values) => putImage(gallery, values),
    done: next,
  });
}

/** @param {Definition} image */
export function editImage(image) {
  confirmAction({
    title: `Edit ${image.gallery}/${image.name}`,
    verb: 'Save',
    fields: [optionalField('Description', 'description', { value: image.description }), endOfLifeField(image.endOfLifeDate), tagsField(image.tags)],
    command: ({ description, endOfLife, tags }) => cli('image', 'update', `${image.gallery}/${image.name}`, `--description=${description}`,
      endOfLifeFlag(endOfLife, image.endOfLifeDate), ...tagFlags(tags, image.tags)),
    request: ({ description, endOfLife, tags }) => patchImage(image,
      { description, endOfLifeDate: changedEndOfLife(endOfLife, image.endOfLifeDate), tags: changedTags(tags, image.tags) }),
  });
}

/** @param {Definition} image */
export async function editDefaults(image) {
  const targets = image.defaultRegions ?? [];
  const [names, sets] = await Promise.all([regionNames(), encryptionSets(image.defaultEncryptionSet)]);
  const regions = targetsFirst(targets, names);
  confirmAction({
    title: `Edit the defaults of ${image.gallery}/${image.name}`,
    text: 'New versions get these settings unless their publisher names others. Existing versions do not change.',
    verb: 'Save',
    fields: [
      fieldset('Regions', '', targetPicker(regions, targets)),
      selectField('Encryption set', 'set', [['', 'That of the newest release, if any'], ...sets], image.defaultEncryptionSet),
      checkbox('Refuse unencrypted versions', 'required', image.requireEncryption),
    ],
    command: (values) => cli('image', 'update', `${image.gallery}/${image.name}`,
      `--default-regions=${pickedTargets(regions, values).map(targetText).join(',') || 'none'}`,
      `--default-encryption-set=${values.set || 'none'}`, `--require-encryption=${Boolean(values.required)}`),
    request: (values) => patchImage(image,
      { defaultRegions: pickedTargets(regions, values), defaultEncryptionSet: values.set, requireEncryption: Boolean(values.required) }),
  });
}

/** @param {Definition} image @param {object} body */
const patchImage = (image, body) => write('PATCH', resourcePath(image.gallery, image.name), { etag: image.etag, body });

/** @param {Definition} image */
export function deleteImage({ gallery, name }) {
  confirmAction({
    title: `Delete the image ${gallery}/${name}`,
    verb: 'Delete',
    danger: true,
    command: () => cli('image', 'delete', `${gallery}/${name}`),
    request: () => write('DELETE', resourcePath(gallery, name)),
    done: () => navigate(href(resourcePath(gallery))),
  });
}
