// Says how many hosts hold a version, before it is revoked or deleted.
import { v1 } from '../lib/api.js';
import { h } from '../lib/dom.js';
import { count, number } from '../lib/format.js';
import { href, resourcePath } from '../lib/route.js';
import { link, notice } from '../lib/widgets.js';

export const KEPT_ON_HOSTS = 'Deletion does not withdraw a version from hosts. Revocation does.';

/** @param {...string} names gallery, image and optionally version @returns {Promise<Holders>} */
const holders = (...names) => v1(`${resourcePath(...names)}/hosts`);

/** @param {Holders} holders @param {string} what */
const holdText = ({ hosts }, what) => `${count(hosts, 'host')} ${hosts === 1 ? 'holds' : 'hold'} ${what}`;

/** @param {Holders} holders */
const useText = ({ current = 0, offline = 0 }) =>
  `It is current on ${number(current)} of them${offline ? `, and ${number(offline)} ${offline === 1 ? 'is' : 'are'} offline` : ''}.`;

/** @param {Version} version @param {string} consequence */
export async function holdersNotice({ gallery, image, name }, consequence) {
  const found = await holders(gallery, image, name);
  return found.hosts > 0 && notice('warn', holdText(found, 'this version'), `${useText(found)} ${consequence}`);
}

/** @param {Definition} image @param {string[]} versions */
export async function selectionHoldersNotice({ gallery, name }, versions) {
  const lines = [];
  for (const version of (await holders(gallery, name)).hosts > 0 ? versions : []) {
    const found = await holders(gallery, name, version).catch(() => undefined); // someone else may have deleted it
    if (found?.hosts) lines.push(h('div', {}, `${holdText(found, version)}. ${useText(found)}`));
  }
  return lines.length > 0 && notice('warn', 'Some are on hosts', lines, KEPT_ON_HOSTS);
}

/** Not everyone who sees a version may count its hosts. @param {{gallery: string, image: string, name: string}} version */
export async function hostResults({ gallery, image, name }) {
  /** @type {Holders} */
  const { failed = 0, passed = 0, warning } = await holders(gallery, image, name).catch(() => ({ hosts: 0 }));
  return [
    (warning || failed > 0) && notice('bad', failed ? `${name} fails on ${count(failed, 'host')}` : `The rollout of ${name} has failed`,
      h('div', {}, warning), failed > 0 && link(href('/hosts', { image: `${gallery}/${image}`, state: 'failed' }), 'Show the failed hosts')),
    passed > 0 && notice('info', `${name} has passed a check on ${count(passed, 'host')}`),
  ];
}
