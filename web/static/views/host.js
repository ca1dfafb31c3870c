import { v1 } from '../lib/api.js';
import { h } from '../lib/dom.js';
import { displayPath } from '../lib/format.js';
import { permissions } from '../lib/permissions.js';
import { hostPath, href, param, resourcePath, rolloutPath } from '../lib/route.js';
import { badge, button, card, detail, empty, facts, failuresFirst, heading, link, notice, prose, table, time } from '../lib/widgets.js';
import { editLabels, HOSTS, pin, remove, retry, unpin } from './host-actions.js';
import { errorLog, hostStateView, splitFailure, stateView } from './host-progress.js';
import { labelLinks, lastContact } from './hosts.js';

/** @param {string} scope */
const scopeName = (scope) => displayPath(scope.split('/'));

/** @param {string} name @returns {Promise<View>} */
export default async function hostView(name) {
  /** @type {[Host, Can]} */
  const [host, can] = await Promise.all([v1(hostPath(name)), permissions(`/subscriptions/${param('subscription')}`)]);
  const images = failuresFirst(host.images ?? [], (report) => report.state === 'failed' || report.revoked);
  const writes = can(`${HOSTS}/write`);
  const revoked = images.flatMap(({ follow, revoked: versions = [] }) =>
    versions.map((version) => displayPath([...follow.split('/').slice(0, 2), version])));
  return {
    title: host.name,
    content: [
      h('nav.breadcrumbs', { 'aria-label': 'Breadcrumbs' }, h('span', {}, link(href('/hosts'), 'Hosts')), h('span', {}, host.name)),
      heading(host.name, labelLinks(host),
        writes && [host.state === 'failed' && button('Retry', () => retry(host), 'primary'), button('Edit labels', () => editLabels(host))],
        can(`${HOSTS}/delete`) && button('Delete', () => remove(host), 'danger')),
      revoked.length > 0 && notice('bad', `This host holds the revoked ${[...new Set(revoked)].join(', ')}`,
        host.state === 'offline' ? 'Its agent withdraws revoked versions when it reconnects.' : 'Its agent has not withdrawn it yet.'),
      host.duplicate && notice('warn', 'Several machines use this host’s credential',
        'The page shows the report of one, and the failures of all. Add a host for each machine, and replace this credential.'),
      host.servedFrom && notice('warn', `This host downloads from ${host.servedFrom}`,
        `Check that a node of ${host.region} runs, and that the host reaches it.`),
      host.lapsed && notice('warn', `This host can no longer read ${host.lapsed.map(scopeName).join(', ')}`,
        'The gallery or image was deleted, or is no longer shared. If it is back, set the host’s scope again.'),
      host.state === 'offline' && notice('plain', 'This host is offline', 'It keeps its images. The page shows its last report.'),
      facts({
        'State': hostStateView(host.state, images),
        'Last contact': lastContact(host),
        'Region': host.region,
        'Host name': host.hostname,
        'Platform': host.platform,
        'Agent': host.oldAgent ? `${host.agent} (old; upgrade it)` : host.agent,
        'May read': host.scope.map(scopeName).join(', '),
        'Added': host.created && time(host.created),
      }),
      card('Images', '', table('Images', ['Follows', 'State', 'Versions on the host', 'Last error', ''],
        images.map((report) => [...imageRow(report), writes && pinButton(host, report)]),
        host.state === 'new'
          ? empty('Its agent has not made contact yet', 'Start it on the host.', 'systemctl enable --now loggia-agent')
          : empty('It follows no images', 'List them under images: in its configuration.'))),
      pinsCard(host, writes), eventsCard(host),
    ],
  };
}

/** @param {HostImage} report */
function imageRow(report) {
  const { follow, driver, state, wanted, obstacle, current, versions = [], revoked = [], error, lastError, errorTime } = report;
  const [gallery, image = ''] = follow.split('/');
  const held = versions.toSorted((a, b) => b.version.localeCompare(a.version, 'en', { numeric: true }));
  return [
    [prose(link(href(image === '*' ? resourcePath(gallery) : resourcePath(gallery, image)), displayPath(follow.split('/')))), detail(`Driver: ${driver}`)],
    [hostStateView(state, [report]), wanted && wanted !== current && detail(`Wants ${wanted}`),
      report.unreleased && detail('Nothing is released for it'),
      report.pinned && h('div', {}, badge('warn', 'pinned')),
      report.wave && detail(link(href(rolloutPath(follow)), `In wave ${report.wave}`)),
      report.awaitsRollout && detail(link(href(rolloutPath(follow)), `Awaits the rollout of ${report.awaitsRollout}`)),
      report.window && detail(`Waits for its download window, ${report.window}`),
      obstacle && h('div.prose.failure', {}, obstacle)],
    held.length
      ? held.map(({ version, withdrawn }) => h('div.prose.wrap', {}, link(href(resourcePath(gallery, image, version)), version),
        version === current && badge(report.halted ? 'warn' : 'ok', 'current'),
        version === current && report.check === 'passed' && badge('plain', 'check passed'), revoked.includes(version) && badge('bad', 'revoked'),
        withdrawn && badge('plain', 'withdrawn')))
      : detail('None'),
    error || lastError
      ? [errorLog(error ?? lastError ?? '', Boolean(error)),
        errorTime && detail(error ? 'Failing since ' : 'First seen ', time(errorTime))]
      : detail('None'),
  ];
}

/** @param {HostImage} report */
const imageOf = ({ follow }) => follow.split('/', 2).join('/');

/** Shared images and patterns cannot be pinned. @param {Host} host @param {HostImage} report */
const pinButton = (host, report) => report.state !== 'retired' && !/[:*]/.test(report.follow) &&
  button('Pin', () => pin(host, imageOf(report), report.current));

/** @param {Host} host @param {boolean} writes */
function pinsCard(host, writes) {
  const inEffect = (/** @type {string} */ image) => host.images?.some((r) => r.pinned && imageOf(r).toLowerCase() === image.toLowerCase());
  return host.pins && card('Pins', '', table('Pins', ['Image', 'Version', ''], Object.entries(host.pins).map(([image, version]) => [
    prose(image),
    [link(href(resourcePath(...image.split('/'), version)), version),
      !inEffect(image) && detail('Not in effect: the version is revoked, or the host follows no channel that has served it.')],
    writes && button('Unpin', () => unpin(host, image)),
  ])));
}

/** @param {Host} host */
function eventsCard({ events, images = [] }) {
  /** Leaves out an error that the Images card shows. An event keeps only the ends of a long one. */
  const otherError = (/** @type {{follow?: string, error?: string}} */ { follow, error = '' }) => {
    const { summary } = splitFailure(error);
    const [start, end = ''] = summary.split(' ... ');
    const isShown = images.some((image) => {
      const shown = splitFailure(image.error ?? image.lastError ?? '').summary;
      return image.follow === follow && (shown === summary || end !== '' && shown.startsWith(start) && shown.endsWith(end));
    });
    return summary !== '' && !isShown && detail(summary);
  };
  return events && card('Recent events', '', table('Recent events', ['Time', 'Event', 'Details'], events.map((event) => [
    time(event.time), stateView(event.kind),
    event.follow ? [prose(scopeName(event.follow), ' ', event.version), otherError(event)] : '–',
  ])));
}
