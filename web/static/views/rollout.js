// The last rollout of a channel, wave by wave.
import { v1 } from '../lib/api.js';
import { h } from '../lib/dom.js';
import { count, number } from '../lib/format.js';
import { imageAction, permissions } from '../lib/permissions.js';
import { hostPath, href, param, resourcePath, rolloutPath } from '../lib/route.js';
import { bar, breadcrumbs, button, card, detail, facts, heading, link, notice, prose, table, time } from '../lib/widgets.js';
import { errorLog, hostsAddress, stateView, toneOf } from './host-progress.js';
import { HOSTS } from './host-actions.js';
import { abort, outsideWaves, pause, promoteRollout, resume, warningNotices } from './rollout-actions.js';

const MAX_ROW_NAMES = 6;

/** @param {string} gallery @param {string} image @param {string} channel @returns {Promise<View>} */
export default async function rolloutPage(gallery, image, channel) {
  /** @type {[WaveRollout, Definition, Can]} */
  const [rollout, { id }, inSubscription] = await Promise.all([
    v1(rolloutPath(`${gallery}/${image}/${channel}`)), v1(resourcePath(gallery, image)), permissions(`/subscriptions/${param('subscription')}`),
  ]);
  const { state, version, failed, maxFailed, failures = [], waves } = rollout;
  const onChannel = await permissions(`${id}/channels/${channel}`);
  const [moves, readsHosts] = [onChannel(imageAction(image, 'channels/write')), inSubscription(`${HOSTS}/read`)];
  const active = state !== 'completed' && state !== 'aborted';
  const hostLink = (/** @type {string} */ name) => (readsHosts ? link(href(hostPath(name)), name) : name);
  const title = `Rollout of ${version} to ${channel}`;
  return {
    title,
    refreshSeconds: state === 'running' ? 2 : 5,
    content: [
      breadcrumbs(gallery, image, channel),
      heading(title, '', moves && active && [
        waves[rollout.wave - 1].state === 'soaking' && button('Promote', () => promoteRollout(rollout), 'primary'),
        state === 'running' ? button('Pause', () => pause(rollout)) : button('Resume', () => resume(rollout), 'primary'),
        button('Abort', () => abort(rollout.channel, rollout), 'danger'),
      ]),
      statusNotice(rollout), warningNotices(rollout),
      facts({
        'Version': link(href(resourcePath(gallery, image, version)), version),
        'Failed hosts': h(failed ? 'span.failure' : 'span', {}, `${number(failed)}, with ${number(maxFailed)} allowed`),
        'If more fail': rollout.onFailure === 'abort' ? 'Abort' : 'Halt',
        'Soak after each wave': rollout.soak ?? 'None',
        'Deadline of each wave': rollout.deadline,
        'Started': [time(rollout.started), rollout.startedBy && ` by ${rollout.startedByName ?? rollout.startedBy}`,
          rollout.reason && `: ${rollout.reason}`],
        'Last change': time(rollout.updated),
      }),
      failures.length > 0 && card('Failures', failed > failures.length && detail(`The first ${failures.length} of ${number(failed)}`),
        table('Failures', ['Host', 'First error'], failures.map(({ host, reason }) => [prose(hostLink(host)), errorLog(reason)]))),
      card('Waves', (moves || readsHosts) && link(hostsAddress({ image: rollout.channel }), 'All hosts of the channel'),
        table('Waves', ['Wave', 'State', 'Progress', 'Hosts'], waves.map((wave, i) => [
          prose(`${i + 1}. ${wave.selects}`),
          [stateView(wave.state), wave.started && detail('Started ', time(wave.started))],
          waveProgress(wave, active), waveHosts(wave, hostLink),
        ])), outsideWaves(rollout)),
    ],
  };
}

/** @param {WaveRollout} rollout */
function statusNotice({ state, note, version, wave, waves, soakEnd, warnings }) {
  const position = `in wave ${wave} of ${waves.length}`;
  const [title, effect] = {
    running: [`Running ${position}`, `The channel moves to ${version} after the last wave. Until then, feeds and pulls get its present version.`],
    paused: [`Paused ${position}`, `No further host gets ${version}.`],
    halted: [`Halted ${position}`, `No further host gets ${version}. Remove the cause and resume, or abort.`],
    aborted: [`Aborted ${position}`, !warnings && 'Its hosts return to the version that the channel serves.'],
    completed: ['Completed', `The channel was moved to ${version}.`],
  }[state] ?? [state];
  const current = waves[wave - 1].state;
  return notice(current === 'waiting' ? 'warn' : toneOf(state),
    [title, current === 'soaking' && soakEnd ? [': soaking until ', time(soakEnd)] : note && `: ${note}`], effect);
}

/** A rollout that has ended keeps only its numbers of hosts and failures. @param {Wave} wave @param {boolean} active */
function waveProgress({ selects, state, hosts, ready, updating, failed, recovered = 0 }, active) {
  const failures = failed + recovered > 0 &&
    h('span.failure', {}, `${number(failed + recovered)} failed`, recovered > 0 && ` (${number(recovered)} no longer)`);
  if (state === 'pending') return detail(`${count(hosts, 'host')} expected`);
  if (!active || !hosts) return [count(hosts, 'host'), detail(failures)];
  return h('div.progress', {}, `${number(ready)} of ${count(hosts, 'host')} updated`,
    bar(failed ? 'bad' : updating ? 'info' : 'ok', `Hosts that are updated in the wave ${selects}`, ready / hosts),
    detail(failures, updating > 0 && `${failures ? ' · ' : ''}${number(updating)} updating`));
}

/** The node lists the failed hosts first. @param {Wave} wave @param {(name: string) => Child} hostLink */
function waveHosts({ names, hosts, failed }, hostLink) {
  if (!names) return '–';
  return prose(names.slice(0, MAX_ROW_NAMES).map((name, i) => h(i < failed ? 'span.tag.failure' : 'span.tag', {}, hostLink(name))),
    hosts > MAX_ROW_NAMES && h('span.detail', {}, `+${number(hosts - MAX_ROW_NAMES)}`));
}
