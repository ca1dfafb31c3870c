import { confirmAction } from '../lib/dialog.js';
import { h } from '../lib/dom.js';
import { shellWord } from '../lib/format.js';
import { checkbox, fieldRow, moreOptions, optionalField, textField } from '../lib/forms.js';
import { cli, session } from '../lib/session.js';
import { changedTags, tagsField } from '../lib/tags.js';
import { copyable, notice } from '../lib/widgets.js';
import { write } from '../lib/writes.js';
import { labelFlags } from './host-actions.js';

/** @param {string} text */
const words = (text) => text.split(/[\s,]+/).filter(Boolean);

export function addHost() {
  confirmAction({
    title: 'Add a host',
    text: 'You get a command to paste on the host.',
    verb: 'Create the command',
    fields: [
      fieldRow(
        textField('Name', 'name', { placeholder: 'berlin-1' }),
        optionalField('Region', 'region', { placeholder: session.user?.region })),
      fieldRow(textField('May read', 'scope', { placeholder: 'GALLERY, GALLERY/IMAGE' }), textField('Channel', 'channel', { value: 'stable' })),
      tagsField({}, 'Labels'),
      moreOptions(
        optionalField('Addresses at which it reaches the cluster, in place of the nodes’', 'addresses', { placeholder: location.origin }),
        checkbox('The address has a certificate that the host’s system trusts', 'systemCAs')),
    ],
    command: ({ name, scope, channel, region, tags, addresses, systemCAs }) => cli('host', 'join-token',
      `--scope=${words(scope).join(',') || 'GALLERY'}`, name && `--name=${name}`, channel && `--channel=${channel}`, region && `--region=${region}`,
      ...labelFlags(tags), addresses && `--agent-address=${words(addresses).join(',')}`, systemCAs && '--agent-ca=system'),
    request: ({ name, scope, channel, region, tags, addresses }) => write('POST', '/host-join-tokens', { body: {
      hostName: name, channel, scope: words(scope), region: region || undefined,
      labels: changedTags(tags, {}, 'label'), addresses: words(addresses), uses: 1,
    } }),
    done: async (/** @type {HostJoinToken} */ created, { name, systemCAs }) => {
      const token = await formatToken(created, systemCAs ? [] : created.cas);
      const follow = created.follow.map((entry) => `--follow ${shellWord(entry)}`);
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
