import { confirmAction } from '../lib/dialog.js';
import { versionField } from '../lib/forms.js';
import { hostPath, href, navigate } from '../lib/route.js';
import { cli } from '../lib/session.js';
import { changedTags, tagLines, tagsField } from '../lib/tags.js';
import { write } from '../lib/writes.js';

export const HOSTS = 'Loggia.Fleet/hosts';

/** @param {string} text */
export const labelFlags = (text) => tagLines(text).map((label) => `--label=${label}`);

/** @param {Host} host */
export function editLabels({ name, labels = {}, etag }) {
  const removed = (/** @type {string} */ text) => Object.keys(labels).filter((key) => !tagLines(text).some((line) => line.startsWith(`${key}=`)));
  confirmAction({
    title: `Edit the labels of ${name}`,
    text: 'Labels select hosts for waves. A wave that has started keeps its hosts.',
    verb: 'Save',
    fields: tagsField(labels, 'Labels'),
    command: ({ tags }) => cli('host', 'update', name, ...labelFlags(tags), ...removed(tags).map((key) => `--remove-label=${key}`)),
    request: ({ tags }) => write('PATCH', hostPath(name), { etag, body: { labels: changedTags(tags, labels, 'label') ?? labels } }),
  });
}

/** @param {string} name @param {string} image GALLERY/IMAGE */
const pinPath = (name, image) => `${hostPath(name)}/pins/${image.split('/').map(encodeURIComponent).join('/')}`;

/** @param {Host} host @param {string} image GALLERY/IMAGE @param {string} [current] */
export function pin({ name }, image, current) {
  confirmAction({
    title: `Pin ${image} on ${name}`,
    text: 'The host stays on this version, which its channel must have served, and joins no wave. A revocation overrides the pin.',
    verb: 'Pin',
    fields: versionField(current),
    command: ({ version }) => cli('host', 'pin', name, image, version || 'VERSION'),
    request: (body) => write('PUT', pinPath(name, image), { body }),
  });
}

/** @param {Host} host @param {string} image */
export function unpin({ name }, image) {
  confirmAction({
    title: `Unpin ${image} on ${name}`,
    verb: 'Unpin',
    command: () => cli('host', 'unpin', name, image),
    request: () => write('DELETE', pinPath(name, image)),
  });
}

/** @param {Host} host */
export function retry({ name }) {
  confirmAction({
    title: `Tell ${name} to retry`,
    verb: 'Retry',
    background: true,
    command: () => cli('host', 'retry', name),
    request: () => write('POST', `${hostPath(name)}/retry`),
  });
}

/** @param {Host} host */
export function remove({ name, etag }) {
  confirmAction({
    title: `Delete the host ${name}`,
    verb: 'Delete',
    danger: true,
    command: () => cli('host', 'delete', name),
    request: () => write('DELETE', hostPath(name), { etag }),
    done: () => navigate(href('/hosts')),
  });
}
