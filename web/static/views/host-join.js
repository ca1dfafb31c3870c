import { list, v1 } from '../lib/api.js';
import { confirmAction } from '../lib/dialog.js';
import { h } from '../lib/dom.js';
import { shellWord } from '../lib/format.js';
import { checkbox, fieldRow, moreOptions, optionalField, textField } from '../lib/forms.js';
import { cli, session } from '../lib/session.js';
import { changedTags, tagsField } from '../lib/tags.js';
import { copyable, notice } from '../lib/widgets.js';
import { labelFlags } from './host-actions.js';

/** @param {string} text */
const words = (text) => text.split(/[\s,]+/).filter(Boolean);

export async function addHost() {
  /** @type {string[]} */
  const cas = await list('cas');
  confirmAction({
    title: 'Add a host',
    text: 'You get a command to paste on the host. It works once, within 24 hours.',
    verb: 'Create the command',
    fields: [
      fieldRow(
        textField('Name', 'name', { placeholder: 'berlin-1', pattern: '[a-z0-9]([a-z0-9._\\-]*[a-z0-9])?', title: 'Lower-case letters, digits and . _ -' }),
        optionalField('Region', 'region', { placeholder: session.user?.region })),
      fieldRow(textField('May read', 'scope', { placeholder: 'GALLERY, GALLERY/IMAGE' }), textField('Channel', 'channel', { value: 'stable' })),
      tagsField({}, 'Labels'),
      moreOptions(
        optionalField('Addresses at which it reaches the cluster, in place of the nodes’', 'addresses', { placeholder: location.origin }),
        checkbox('The address has a certificate that the host’s system trusts', 'systemCAs')),
    ],
    command: ({ scope, region, tags, addresses, systemCAs }) => cli('host', 'join-token', `--scope=${words(scope).join(',') || 'GALLERY'}`,
      region && `--region=${region}`, ...labelFlags(tags), addresses && `--agent-address=${words(addresses).join(',')}`,
      systemCAs && '--agent-ca=system'),
    run: async ({ name, scope, channel, region, tags, addresses, systemCAs }) => {
      /** @type {HostJoinToken} */
      const created = await v1('/host-join-tokens', { method: 'POST',
        body: { scope: words(scope), region: region || undefined, labels: changedTags(tags, {}, 'label'), addresses: words(addresses), uses: 1 } });
      const token = await formatToken(created, systemCAs ? [] : cas);
      const follow = created.scope.map((entry) => `--follow ${shellWord(`${entry}${entry.includes('/') ? '' : '/*'}/${channel}`)}`);
      return h('div.stack', {},
        notice('warn', 'Copy the command now', 'It holds the join token, and cannot be shown again.'),
        h('p', {}, 'Install Loggia on the host, and paste this as root. Adjust the driver if you need another.'),
        copyable(`echo ${token} | loggia agent join --name ${shellWord(name)} ${follow.join(' ')} --driver directory --set path=/srv/images ` +
          '--token-file /dev/stdin && systemctl enable --now loggia-agent'));
    },
  });
}

/** The nodes replace this page’s address only if that is one of them, and so no load balancer. @param {HostJoinToken} token */
function defaultAddresses({ region, nodes = [] }) {
  const urls = nodes.map(({ url }) => url);
  const own = urls.find((url) => new URL(url).origin === location.origin);
  if (!own) return [location.origin];
  return region ? urls : [...new Set([own, ...urls])];
}

/** The format of loggia host join-token. @param {HostJoinToken} token @param {string[]} cas in PEM */
async function formatToken(token, cas) {
  const { secret, scope, addresses = defaultAddresses(token) } = token;
  const body = new TextEncoder().encode(JSON.stringify({ secret, scope, addresses, clusterCAs: cas.join('') }));
  const checksum = new Uint8Array(await crypto.subtle.digest('SHA-256', body), 0, 4);
  return `loggia-host1.${btoa(String.fromCharCode(...body, ...checksum)).replaceAll('+', '-').replaceAll('/', '_').replaceAll('=', '')}`;
}
