import { h } from './dom.js';
import { bytes, count, duration } from './format.js';
import { badge, bar, detail } from './widgets.js';

/** @param {Progress} progress @returns {[Tone, string]} */
function stateOf({ state, step, error }) {
  if (step === 'paused') return ['warn', 'Paused'];
  if (state === 'Failed') return ['bad', 'Failed'];
  if (error) return ['warn', state === 'Completed' ? 'Degraded' : 'Stalled'];
  if (state === 'Completed' && !step) return ['ok', 'Completed'];
  return ['info', state === 'Unknown' ? 'Waiting' : 'Replicating'];
}

/** State, bar, rate and ETA of a replica or a region. @param {Progress} progress @param {Child} [note] */
export function progressView(progress, note) {
  const { percent, rate, eta, step, error } = progress;
  const [tone, label] = stateOf(progress);
  const activity = rate ? [`${bytes(rate)}/s`, eta ? ` · ${duration(eta)} left` : ''] : step !== 'paused' && step;
  return h('div.progress', { title: error },
    h('div', {}, h(`span.state.${tone}`, {}, label), ' ', h('span.detail', {}, `${percent}%`), ' ', note),
    tone !== 'ok' && [bar(tone, 'Replication progress', percent / 100), detail(activity)]);
}

/** @param {VersionRow | undefined} version @param {string} region */
export function matrixCell(version, region, latest = false) {
  const cell = version?.cells.find((candidate) => candidate.region === region);
  if (!cell) return detail('Not a target');
  return [progressView(cell, latest && badge('info', 'latest')), cell.replicas > 1 && detail(count(cell.replicas, 'replica'))];
}

/** Views refresh every second while data moves. @param {{step?: string}[]} transfers */
export const refreshSecondsFor = (transfers) => (transfers.some(({ step }) => step && step !== 'paused') ? 1 : 5);
