// The last rollout of each channel in a subscription.
import { v1List } from '../lib/api.js';
import { h } from '../lib/dom.js';
import { count, number } from '../lib/format.js';
import { href, param, rolloutPath } from '../lib/route.js';
import { card, detail, empty, heading, link, prose, table, time } from '../lib/widgets.js';
import { stateView } from './host-progress.js';

/** @returns {Promise<View>} */
export default async function rolloutsView() {
  /** @type {WaveRollout[]} */
  const rollouts = param('subscription') ? await v1List('/wave-rollouts') : [];
  return {
    title: 'Rollouts',
    content: [
      heading('Rollouts', 'The last rollout of each channel in this subscription.'),
      card(count(rollouts.length, 'rollout'), '', table('Rollouts', ['Channel', 'Version', 'State', 'Wave', 'Failed hosts', 'Started'],
        rollouts.map(({ channel, version, state, note, wave, waves, failed, started }) => [
          prose(link(href(rolloutPath(channel)), channel)), version, [stateView(state), detail(note)], `${wave} of ${waves.length}`,
          h(failed ? 'span.failure' : 'span', {}, number(failed)), time(started),
        ]), empty('No rollouts yet', 'Promote a version, and choose to roll it out in waves.'))),
    ],
  };
}
