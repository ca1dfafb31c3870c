import { list, v1 } from '../lib/api.js';
import { confirmAction } from '../lib/dialog.js';
import { h } from '../lib/dom.js';
import { checkbox, fieldRow, moreOptions, optionalField, textField, versionField } from '../lib/forms.js';
import { hostPath, href, navigate } from '../lib/route.js';
import { cli, session } from '../lib/session.js';
import { changedTags, csvLines, tagLines, tagsField } from '../lib/tags.js';
import { copyable, notice } from '../lib/widgets.js';

export const HOSTS = 'Loggia.Fleet/hosts';

/** @param {string} text */
const labelFlags = (text) => csvLines(text).map((label) => `--label=${label}`);

/** @param {string} text */
const words = (text) => text.split(/[\s,]+/).filter(Boolean);

export async function addHost() {
  /** @type {string[]} */
  const cas = await list('host-cas'); // first, since nothing may fail once the credential exists
  confirmAction({
    title: 'Add a host',
    text: ['For many hosts, create one token with ', h('code', {}, 'loggia host join-token'), ', and run ', h('code', {}, 'loggia agent join'), ' on each.'],
    verb: 'Add',
    fields: [
      fieldRow(textField('Name', 'name', { placeholder: 'berlin-1' }), textField('May read', 'scope', { placeholder: 'GALLERY, GALLERY/IMAGE' })),
      tagsField({}, 'Labels'),
      moreOptions(
        optionalField('Addresses at which it reaches the cluster, in place of the nodes’', 'addresses', { placeholder: location.origin }),
        checkbox('The address has a certificate that the host’s system trusts', 'systemCAs')),
    ],
    command: ({ name, scope, tags, addresses }) => cli('host', 'add', name || 'NAME', `--scope=${words(scope).join(',') || 'GALLERY'}`,
      ...labelFlags(tags), addresses && `--agent-address=${words(addresses).join(',')}`),
    run: async ({ name, scope, tags, addresses, systemCAs }) => {
      /** @type {Host} */
      const host = await v1('/hosts', { method: 'POST',
        body: { name, scope: words(scope), labels: changedTags(tags, {}, 'label'), addresses: addresses ? words(addresses) : undefined } });
      return h('div.stack', {},
        notice('warn', 'Copy the file now', 'It holds the host’s credential, and cannot be shown again.'),
        h('p', {}, 'Save it on the host with mode 0600, append the images, and run ', h('code', {}, 'loggia agent --config FILE'), '.',
          !addresses && ` The host uses the region ${session.user?.region}, unless you set region in the file.`),
        copyable(hostFile(host, systemCAs ? [] : cas)));
    },
  });
}

/** The file of loggia host add. @param {Host} host @param {string[]} cas in PEM */
function hostFile({ name, scope: [first], token, addresses = [location.origin] }, cas) {
  return [
    `# The configuration of loggia agent on ${name}. It holds the host's credential.`,
    `addresses: ${JSON.stringify(addresses)}`,
    `token: ${JSON.stringify(token)}`,
    ...cas.length ? ['ca: |', ...cas.map((ca) => ca.trim().replace(/^/gm, '  '))] : [],
    '', '# Append what this host installs, for example:', '# state: /var/lib/loggia-agent', '# images:',
    `#   - follow: ${first.includes('/') ? first : `${first}/IMAGE`}/stable`, '#     directory: {path: /srv/images}', '',
  ].join('\n');
}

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
export function remove({ name, etag }) {
  confirmAction({
    title: `Delete the host ${name}`,
    text: 'Its credential stops working. The machine keeps its images, but learns of no more releases or revocations.',
    verb: 'Delete',
    danger: true,
    command: () => cli('host', 'delete', name),
    run: async () => {
      await v1(hostPath(name), { method: 'DELETE', etag });
      navigate(href('/hosts'));
    },
  });
}
