import { v1 } from '../lib/api.js';
import { confirmAction } from '../lib/dialog.js';
import { h } from '../lib/dom.js';
import { displayPath } from '../lib/format.js';
import { permissions } from '../lib/permissions.js';
import { href, navigate, param, resourcePath } from '../lib/route.js';
import { cli } from '../lib/session.js';
import { badge, button, card, detail, empty, facts, heading, link, notice, prose, table, time } from '../lib/widgets.js';
import { HOSTS, labelLinks, lastContact, stateView } from './hosts.js';

/** @param {string} name */
const hostPath = (name) => `/hosts/${encodeURIComponent(name)}`;

/** @param {string} scope */
const scopeName = (scope) => displayPath(scope.split('/'));

/** @param {string} name @returns {Promise<View>} */
export default async function hostView(name) {
  /** @type {[Host, Can]} */
  const [host, can] = await Promise.all([v1(hostPath(name)), permissions(`/subscriptions/${param('subscription')}`)]);
  const images = host.images ?? [];
  const revoked = images.flatMap(({ follow, revoked: versions = [] }) =>
    versions.map((version) => displayPath([...follow.split('/').slice(0, 2), version])));
  return {
    title: host.name,
    content: [
      h('nav.breadcrumbs', { 'aria-label': 'Breadcrumbs' }, h('span', {}, link(href('/hosts'), 'Hosts')), h('span', {}, host.name)),
      heading(host.name, labelLinks(host), can(`${HOSTS}/delete`) && button('Delete', () => remove(host), 'danger')),
      revoked.length > 0 && notice('bad', `This host holds the revoked ${[...new Set(revoked)].join(', ')}`,
        host.state === 'offline' ? 'Its agent withdraws revoked versions when it reconnects.' : 'Its agent has not withdrawn it yet.'),
      host.duplicate && notice('warn', 'Several machines use this host’s credential',
        'Their reports overwrite each other. Add a host for each machine, and replace this credential.'),
      host.lapsed && notice('warn', `This host can no longer read ${host.lapsed.map(scopeName).join(', ')}`,
        'The gallery or image was deleted, or is no longer shared. If it is back, set the host’s scope again.'),
      host.state === 'offline' && notice('plain', 'This host is offline', 'It keeps its images. The page shows its last report.'),
      facts({
        'State': stateView(host.state),
        'Last contact': lastContact(host),
        'Region': host.region,
        'Host name': host.hostname,
        'Platform': host.platform,
        'Agent': host.agent,
        'May read': host.scope.map(scopeName).join(', '),
        'Added': host.created && time(host.created),
      }),
      card('Images', '', table('Images', ['Follows', 'State', 'Versions on the host', 'Last error'], images.map(imageRow),
        host.state === 'new'
          ? empty('Its agent has not made contact yet', 'Start it on the host.', 'loggia agent --config host.yaml')
          : empty('It follows no images', 'List them under images: in its configuration.'))),
    ],
  };
}

/** @param {HostImage} report */
function imageRow({ follow, driver, state, wanted, obstacle, current, versions = [], revoked = [], error, lastError, errorTime }) {
  const [gallery, image = ''] = follow.split('/');
  const held = versions.toSorted((a, b) => b.version.localeCompare(a.version, 'en', { numeric: true }));
  return [
    [prose(link(href(resourcePath(gallery, image)), displayPath(follow.split('/')))), detail(`Driver: ${driver}`)],
    [stateView(state), wanted !== current && detail(wanted ? `Wants ${wanted}` : 'No version to install'),
      obstacle && prose(obstacle)],
    held.length
      ? held.map(({ version, withdrawn }) => h('div.prose.wrap', {}, link(href(resourcePath(gallery, image, version)), version),
        version === current && badge('ok', 'current'), revoked.includes(version) && badge('bad', 'revoked'),
        withdrawn && badge('plain', 'withdrawn')))
      : detail('None'),
    error || lastError
      ? [prose(error ?? lastError), detail(error ? 'Failing' : 'Resolved', errorTime && [error ? ' since ' : '. It first failed ', time(errorTime)])]
      : detail('None'),
  ];
}

/** @param {Host} host */
function remove({ name, etag }) {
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
