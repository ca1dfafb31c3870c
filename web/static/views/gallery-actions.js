import { regionNames, v1 } from '../lib/api.js';
import { confirmAction } from '../lib/dialog.js';
import { checkbox, fieldRow, optionalField, selectField, textField } from '../lib/forms.js';
import { href, navigate, resourcePath } from '../lib/route.js';
import { cli, session } from '../lib/session.js';
import { changedTags, tagFlags, tagsField } from '../lib/tags.js';

/** @param {Gallery} [gallery] */
function settingFields(gallery) {
  return [
    optionalField('Description', 'description', { value: gallery?.description }),
    tagsField(gallery?.tags),
    fieldRow(checkbox('Keep deleted versions restorable', 'softDelete', gallery?.softDelete),
      textField('For how many days', 'days', { type: 'number', min: 1, max: 365, value: gallery?.softDeleteDays ?? 7 })),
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
      textField('Name (letters, digits, dots and underscores)', 'name', { maxlength: 80, pattern: '[A-Za-z0-9][\\w.]*' }),
      fieldRow(selectField('Resource group', 'group', groups), selectField('Home region', 'location', regions, session.user?.region)),
      settingFields(),
    ],
    command: (values) => cli('gallery', 'create', values.name || 'NAME', `--location=${values.location}`,
      values.group !== 'default' && `--resource-group=${values.group}`, ...settingFlags(values)),
    run: async ({ name, group, location, ...values }) => {
      await v1(resourcePath(name), { method: 'PUT', onlyNew: true, params: { resourceGroup: group }, body: { location, ...settingsOf(values) } });
      navigate(href(resourcePath(name)));
    },
  });
}

/** @param {Gallery} gallery */
export function editGallery(gallery) {
  confirmAction({
    title: `Edit ${gallery.name}`,
    verb: 'Save',
    fields: settingFields(gallery),
    command: (values) => cli('gallery', 'update', gallery.name, ...settingFlags(values, gallery)),
    run: (values) => v1(resourcePath(gallery.name), { method: 'PATCH', etag: gallery.etag, body: settingsOf(values, gallery) }),
  });
}

/** @param {Gallery} gallery */
export function deleteGallery({ name }) {
  confirmAction({
    title: `Delete the gallery ${name}`,
    text: 'The gallery must be empty and private. This cannot be undone.',
    verb: 'Delete',
    danger: true,
    command: () => cli('gallery', 'delete', name),
    run: async () => {
      await v1(resourcePath(name), { method: 'DELETE' });
      navigate(href('/galleries'));
    },
  });
}
