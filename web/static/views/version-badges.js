import { h } from '../lib/dom.js';
import { ago, isPast, number } from '../lib/format.js';
import { badge, detail } from '../lib/widgets.js';

/** Whether latest excludes the version, for each of its regions. A region's own flag wins. @param {Version} version */
export const exclusions = ({ targetRegions, excludeFromLatest = false }) =>
  targetRegions?.length ? targetRegions.map((target) => target.excludeFromLatest ?? excludeFromLatest) : [excludeFromLatest];

/** @param {{failedRollout?: string}} version */
export const failedRolloutBadge = ({ failedRollout }) => failedRollout && badge('bad', `rollout failed on ${failedRollout}`);

/**
 * @param {{excluded?: boolean, revoked?: boolean, failedRollout?: string, encrypted?: boolean, signed?: boolean, locked?: boolean,
 *   endOfLife?: string}} state
 */
export function stateBadges({ excluded, revoked, failedRollout, encrypted, signed, locked, endOfLife }) {
  return [
    revoked && badge('bad', 'revoked'), failedRolloutBadge({ failedRollout }), isPast(endOfLife) && badge('warn', 'past end of life'),
    excluded && badge('plain', 'excluded from latest'), signed && badge('plain', 'signed'), encrypted && badge('plain', 'encrypted'),
    locked && badge('plain', 'locked'),
  ];
}

/** @param {string} name latest or a channel @param {number} regions in which it resolves to the version @param {number} targets */
export function aliasBadge(name, regions, targets) {
  return badge(name === 'latest' ? 'info' : 'ok', regions < targets ? `${name} in ${regions} of ${targets}` : name);
}

/** @param {{downloads?: number, lastDownloaded?: string}} use */
export function useSummary({ downloads = 0, lastDownloaded }) {
  return lastDownloaded ? [number(downloads), detail(h('time', { datetime: lastDownloaded, title: lastDownloaded }, ago(lastDownloaded)))] : detail('Never');
}
