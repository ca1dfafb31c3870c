import { v1 } from '../lib/api.js';
import { confirmAction } from '../lib/dialog.js';
import { versionField } from '../lib/forms.js';
import { hostPath, href, navigate } from '../lib/route.js';
import { cli } from '../lib/session.js';
import { changedTags, tagLines, tagsField } from '../lib/tags.js';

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
    run: ({ tags }) => v1(hostPath(name), { method: 'PATCH', etag, body: { labels: changedTags(tags, labels, 'label') ?? labels } }),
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
    run: (body) => v1(pinPath(name, image), { method: 'PUT', body }),
  });
}

/** @param {Host} host @param {string} image */
export function unpin({ name }, image) {
  confirmAction({
    title: `Unpin ${image} on ${name}`,
    text: 'The host follows its channel again.',
    verb: 'Unpin',
    command: () => cli('host', 'unpin', name, image),
    run: () => v1(pinPath(name, image), { method: 'DELETE' }),
  });
}

/** @param {Host} host */
export function retry({ name }) {
  confirmAction({
    title: `Tell ${name} to retry`,
    text: 'Its agent ends its backoff, and tries again what has failed.',
    verb: 'Retry',
    command: () => cli('host', 'retry', name),
    run: () => v1(`${hostPath(name)}/retry`, { method: 'POST' }),
  });
}

/** @param {Host} host */
export function remove({ name, etag, pins = {} }) {
  const pinned = Object.entries(pins).map((entry) => entry.join(' ')).join(', ');
  confirmAction({
    title: `Delete the host ${name}`,
    text: ['Its credential stops working. The machine keeps its images, but learns of no more releases or revocations.',
      pinned && ` It loses its pins, also if it joins again: ${pinned}.`],
    verb: 'Delete',
    danger: true,
    command: () => cli('host', 'delete', name),
    run: async () => {
      await v1(hostPath(name), { method: 'DELETE', etag });
      navigate(href('/hosts'));
    },
  });
}
