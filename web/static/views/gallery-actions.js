import { regionNames } from '../lib/api.js';
import { confirmAction } from '../lib/dialog.js';
import { checkbox, fieldRow, optionalField, selectField, textField } from '../lib/forms.js';
import { href, navigate, resourcePath } from '../lib/route.js';
import { cli, session } from '../lib/session.js';
import { changedTags, tagFlags, tagsField } from '../lib/tags.js';
import { write } from '../lib/writes.js';

/** @param {Gallery} [gallery] */
function settingFields(gallery) {
  return [
    optionalField('Description', 'description', { value: gallery?.description }),
    tagsField(gallery?.tags),
    fieldRow(checkbox('Keep deleted versions restorable', 'softDelete', gallery?.softDelete),
      textField('For how many days', 'days', { type: 'number', min: 1, max: 365, 'data-if': 'softDelete', value: gallery?.softDeleteDays ?? 7 })),
  ];
}

/** @param {Record<string, string>} values @param {Gallery} [gallery] */
function settingsOf({ description, tags, softDelete, days }, gallery) {
  return { description, tags: changedTags(tags, gallery?.tags), softDelete: Boolean(softDelete), softDeleteDays: softDelete ? Number(days) : undefined };
}

/** @param {Record<string, string>} values @param {Gallery} [gallery] */
function settingFlags({ description, tags, softDelete, days }, gallery) {
  return [description !== (gallery?.description ?? '') && `--description=${description}`, ...tagFlags(tags, gallery?.tags),
    softDelete ? `--soft-delete-days=${days}` : Boolean(gallery?.softDelete) && '--soft-delete=false'];
}

/** @param {string[]} groups the resource groups that the user may choose */
export async function createGallery(groups) {
  const regions = await regionNames();
  confirmAction({
    title: 'New gallery',
    text: 'A gallery holds images. Sharing and feeds apply to a whole gallery.',
    verb: 'Create',
    fields: [
      textField('Name (letters, digits, dots and underscores)', 'name'),
      fieldRow(selectField('Resource group', 'group', groups), selectField('Home region', 'location', regions, session.user?.region)),
      settingFields(),
    ],
    command: (values) => cli('gallery', 'create', values.name || 'NAME', `--location=${values.location}`,
      values.group !== 'default' && `--resource-group=${values.group}`, ...settingFlags(values)),
    request: ({ name, group, location, ...values }) =>
      write('PUT', resourcePath(name), { onlyNew: true, params: { resourceGroup: group }, body: { location, ...settingsOf(values) } }),
    done: (_, { name }) => navigate(href(resourcePath(name))),
  });
}

/** @param {Gallery} gallery */
export function editGallery(gallery) {
  confirmAction({
    title: `Edit ${gallery.name}`,
    verb: 'Save',
    fields: settingFields(gallery),
    command: (values) => cli('gallery', 'update', gallery.name, ...settingFlags(values, gallery)),
    request: (values) => write('PATCH', resourcePath(gallery.name), { etag: gallery.etag, body: settingsOf(values, gallery) }),
  });
}

/** @param {Gallery} gallery */
export function deleteGallery({ name }) {
  confirmAction({
    title: `Delete the gallery ${name}`,
    verb: 'Delete',
    danger: true,
    command: () => cli('gallery', 'delete', name),
    request: () => write('DELETE', resourcePath(name)),
    done: () => navigate(href('/galleries')),
  });
}
