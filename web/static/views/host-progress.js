// The progress of hosts towards a release, with links to the hosts.
import { h } from '../lib/dom.js';
import { count, number } from '../lib/format.js';
import { href, rolloutPath } from '../lib/route.js';
import { bar, detail, link } from '../lib/widgets.js';

/** The states of hosts, rollouts and waves. @type {Record<string, Tone>} */
const TONES = {
  failed: 'bad', halted: 'bad', aborted: 'bad', paused: 'warn', waiting: 'warn', stuck: 'warn',
  updating: 'info', running: 'info', soaking: 'info', ready: 'ok', done: 'ok', completed: 'ok',
};

/** @param {string} state */
export const toneOf = (state) => TONES[state] ?? 'plain';

/** @param {string} state */
export const stateView = (state) => h(`span.state.${toneOf(state)}`, {}, state[0].toUpperCase() + state.slice(1));

/** @param {string} state of a host, or of one of its images @param {HostImage[]} [images] */
export function hostStateView(state, images = []) {
  const inState = images.filter((image) => image.state === state);
  if (inState.length > 0 && inState.every(({ unreleased }) => unreleased)) return h('span.state.warn', {}, 'Waiting for a release');
  return state === 'ready' && images.some(({ halted }) => halted) ? h('span.state.warn', {}, 'On a halted version') : stateView(state);
}

/**
 * Separates a check’s verdict, which is its last line, from the lines before it. Agents put a bar between them.
 * @param {string} error @returns {{summary: string, output: string[]}}
 */
export function splitFailure(error) {
  const [, label, rest] = /^(.*?check of version [\d.]+: )(.*)$/s.exec(error) ?? [];
  if (!label) return { summary: error, output: [] };
  const lines = rest.split(' | ');
  return { summary: label + lines.at(-1), output: lines.slice(0, -1) };
}

/** @param {string} error */
export function errorLog(error, failing = true) {
  const { summary, output } = splitFailure(error);
  return [
    h(failing ? 'div.prose.verdict.failure' : 'div.prose.verdict', {}, summary),
    output.length > 0 && h('pre.log', { title: 'The check’s output before its last line' }, h('code', {}, output.join('\n'))),
  ];
}

/** @param {string} channel GALLERY/IMAGE/CHANNEL @param {RolloutRef} [rollout] @param {Params} [params] */
export const rolloutLink = (channel, rollout, params) => rollout &&
  h('div', {}, h(`a.badge.${toneOf(rollout.state)}`, { href: href(rolloutPath(channel), params) }, `Rollout of ${rollout.version} ${rollout.state}`));

/** @param {Rollout} [rollout] */
export const isFailing = (rollout) => rollout?.counts.failed || rollout?.counts.revoked || rollout?.waves?.state === 'halted';

/** @param {Params} params the filters of the Hosts page */
export const hostsAddress = (params) => href('/hosts', params);

/** @param {Rollout | undefined} rollout @param {Params} [params] added to each link */
export function rolloutView(rollout, params) {
  if (!rollout?.counts.total) return detail(rollout?.counts.pinned ? count(rollout.counts.pinned, 'pinned host') : 'No hosts');
  const { follow: image, counts } = rollout;
  // During a rollout, the count of updating hosts includes those of later waves, which the Hosts page lists as ready.
  const others = /** @type {const} */ (['failed', 'updating', 'offline', 'new', 'pinned']).filter((state) => counts[state])
    .map((state) => (state === 'updating' && rollout.waves
      ? link(href(rolloutPath(image), params), `${number(counts.updating)} to go`)
      : h(state === 'failed' ? 'a.failure' : 'a', { href: hostsAddress({ ...params, image, state }) }, `${number(counts[state] ?? 0)} ${state}`)));
  const tone = counts.failed || rollout.waves?.state === 'halted' ? 'bad' : counts.updating ? 'info' : counts.ready ? 'ok' : 'plain';
  const counted = rollout.waves ? `updated to ${rollout.waves.version}` : 'ready';
  return h('div.progress', {},
    h(`span.state.${tone}`, {}, link(hostsAddress({ ...params, image }), `${number(counts.ready)} of ${count(counts.total, 'host')} ${counted}`)),
    bar(tone, `Hosts that are ${counted} on ${image}`, counts.ready / counts.total),
    others.length > 0 && detail(others.map((other, i) => [i > 0 && ' · ', other])));
}
