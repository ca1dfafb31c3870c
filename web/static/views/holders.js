// How a version fares on the hosts that have it.
import { v1 } from '../lib/api.js';
import { h } from '../lib/dom.js';
import { count } from '../lib/format.js';
import { href, resourcePath } from '../lib/route.js';
import { link, notice } from '../lib/widgets.js';

/** Not everyone who sees a version may count its hosts. @param {{gallery: string, image: string, name: string}} version */
export async function hostResults({ gallery, image, name }) {
  /** @type {Holders} */
  const { failed = 0, passed = 0, warning } = await v1(`${resourcePath(gallery, image, name)}/hosts`).catch(() => ({ hosts: 0 }));
  return [
    (warning || failed > 0) && notice('bad', failed ? `${name} fails on ${count(failed, 'host')}` : `The rollout of ${name} has failed`,
      h('div', {}, warning), failed > 0 && link(href('/hosts', { image: `${gallery}/${image}`, state: 'failed' }), 'Show the failed hosts')),
    passed > 0 && notice('info', `${name} has passed a check on ${count(passed, 'host')}`),
  ];
}
