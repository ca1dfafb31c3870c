// The progress of hosts towards a release, with links to the hosts.
import { h } from '../lib/dom.js';
import { count, number } from '../lib/format.js';
import { href } from '../lib/route.js';
import { bar, detail, link } from '../lib/widgets.js';

/** @param {Params} params the filters of the Hosts page */
export const hostsAddress = (params) => href('/hosts', params);

/** @param {Rollout | undefined} rollout @param {Params} [params] added to each link */
export function rolloutView(rollout, params) {
  if (!rollout?.counts.total) return detail('No hosts');
  const { follow: image, counts } = rollout;
  const others = /** @type {const} */ (['failed', 'updating', 'offline', 'new']).filter((state) => counts[state] > 0)
    .map((state) => link(hostsAddress({ ...params, image, state }), `${number(counts[state])} ${state}`));
  const tone = counts.failed ? 'bad' : counts.updating ? 'info' : counts.ready ? 'ok' : 'plain';
  return h('div.progress', {},
    h(`span.state.${tone}`, {}, link(hostsAddress({ ...params, image }), `${number(counts.ready)} of ${count(counts.total, 'host')} ready`)),
    bar(tone === 'bad' ? 'info' : tone, `Hosts that are ready on ${image}`, counts.ready / counts.total),
    others.length > 0 && detail(others.map((other, i) => [i > 0 && ' · ', other])));
}
