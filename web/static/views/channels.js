import { canRollBack, regionsByVersion } from '../lib/channel-regions.js';
import { h } from '../lib/dom.js';
import { count, nameList } from '../lib/format.js';
import { imageAction } from '../lib/permissions.js';
import { href, resourcePath } from '../lib/route.js';
import { badge, button, card, detail, failuresFirst, link, table, time } from '../lib/widgets.js';
import { isFailing, rolloutLink, rolloutView } from './host-progress.js';
import { failedRolloutBadge } from './version-badges.js';

const actions = () => import('./channel-actions.js');

/** @param {Definition} image @param {Channel[]} channels @param {VersionPage} page @param {Can} can */
export function channelsCard(image, channels, page, can) {
  const moves = can(imageAction(image.name, 'channels/write'));
  const newest = page.rows.find((version) => !version.revoked && !version.error)?.name;
  const promote = (/** @type {string | undefined} */ channel, /** @type {string | undefined} */ version) => async () =>
    (await actions()).promote(image.gallery, image.name, version, channel);
  const { rollouts = [] } = page;
  const lastRollouts = new Map(Object.entries(page.lastRollouts ?? {}));
  const rolloutOf = (/** @type {string} */ name) => rollouts.find(({ follow }) => follow.endsWith(`/${name}`));
  const hosts = (/** @type {string} */ name) => (rollouts.length ? [rolloutView(rolloutOf(name))] : []);
  /** @type {Child[][]} */
  const rows = failuresFirst(channels, ({ name }) => isFailing(rolloutOf(name))).map((channel) => {
    const serving = regionsByVersion(channel.regions, 'version');
    const movable = page.movableChannels?.includes(channel.name);
    return [
      [badge('ok', channel.name), serving.length > 1 && badge('plain', 'staged'), channel.requiredKey && badge('plain', 'signature required'),
        channel.requiredChannel && detail(`Takes only what ${channel.requiredChannel} has served`)],
      [position(channel), rolloutLink(`${image.gallery}/${image.name}/${channel.name}`, lastRollouts.get(channel.name))],
      ...hosts(channel.name), time(channel.updated),
      h('div.actions', {},
        movable && button('Move', promote(channel.name, serving.length > 1 ? serving[0].version : newest)),
        movable && (channel.rollout || channel.regions.some(canRollBack)) &&
          button('Roll back', async () => (await actions()).rollBack(channel)),
        button('History', async () => (await actions()).showHistory(channel)),
        can(imageAction(image.name, 'channels/delete')) && button('Remove', async () => (await actions()).deleteChannel(channel), 'danger')),
    ];
  });
  if (rolloutOf('latest')) {
    const serving = (page.aliases ?? []).filter(({ name }) => name === 'latest').map(({ version, regions, failedRollout }) =>
      h('div.wrap', {}, link(href(resourcePath(image.gallery, image.name, version)), version), failedRolloutBadge({ failedRollout }),
        detail(`in ${count(regions, 'region')}`)));
    rows.splice(isFailing(rolloutOf('latest')) ? 0 : rows.length, 0,
      [badge('info', 'latest'), serving.length ? serving : badge('warn', 'no version'), ...hosts('latest'), '–', '']);
  }
  return (rows.length > 0 || moves && page.versions > 0) &&
    card('Channels', moves && button(channels.length ? 'New channel' : 'Promote a version', promote(channels.length ? '' : undefined, newest)),
      table('Channels', ['Channel', 'Serves', ...rollouts.length ? ['Hosts'] : [], 'Last moved', ''], rows,
        h('p.hint', {}, 'A channel such as stable names a version that you have tested. You can move it region by region, and roll it back.')));
}

/** @param {Channel} channel */
export function position({ gallery, image, regions }) {
  const versionLink = (/** @type {string} */ version) => link(href(resourcePath(gallery, image, version)), version);
  const serving = regionsByVersion(regions, 'version');
  const waiting = (/** @type {boolean} */ notTargeted) => regionsByVersion(regions.filter((r) => Boolean(r.notTargeted) === notTargeted), 'pending');
  return [
    serving.map(({ version, names }) => h('div.wrap', {}, versionLink(version),
      detail(`in ${names.length > 4 ? count(names.length, 'region') : nameList(names)}`))),
    !serving.length && badge('warn', 'no version'),
    regionsByVersion(regions, 'revoked').map(({ version }) => detail(`Skips the revoked ${version}`)),
    waiting(false).map(({ version, names }) => detail(`Moves to ${version} when it is complete in ${nameList(names, 3)}`)),
    waiting(true).map(({ version, names }) => detail(`${version} is not replicated to ${nameList(names, 3)}`)),
  ];
}
