import { v1 } from '../lib/api.js';
import { confirmAction } from '../lib/dialog.js';
import { h } from '../lib/dom.js';
import { count } from '../lib/format.js';
import { checkbox, fieldRow, fieldset, periodField, selectField, textField } from '../lib/forms.js';
import { rolloutPath } from '../lib/route.js';
import { cli } from '../lib/session.js';
import { notice } from '../lib/widgets.js';
import { perform, write } from '../lib/writes.js';

/** @typedef {import('../lib/dialog.js').Values} Values */

/** @param {number} value */
const maxFailedField = (value) => textField('Hosts that may fail', 'maxFailed', { type: 'number', min: 0, max: 1e9, value });

/** The settings of a new rollout, for the dialog that promotes. */
export const waveFields = () => fieldset('Rollout', 'A wave is a label or a cumulative percentage. The channel moves after the last, which is 100%.',
  textField('Waves', 'waves', { value: '10%,100%', placeholder: 'such as ring=canary,10%,100%' }),
  fieldRow(periodField('Soak after each wave', 'soak', { placeholder: 'None' }), maxFailedField(0),
    selectField('If more fail', 'onFailure', [['halt', 'Halt'], ['abort', 'Abort']])),
  periodField('Deadline of each wave', 'deadline', { placeholder: 'None' }));

/** @param {string} channel GALLERY/IMAGE/CHANNEL @param {Values} values */
export const startCommand = (channel, { version, waves, maxFailed, soak, deadline, onFailure }) =>
  cli('rollout', 'start', channel, version || 'VERSION', `--waves=${waves}`, Number(maxFailed) > 0 && `--max-failed=${Number(maxFailed)}`,
    soak && `--soak=${soak}`, deadline && `--deadline=${deadline}`, onFailure === 'abort' && '--on-failure=abort');

/** @param {Values} values */
export const startBody = ({ version, waves, maxFailed, soak, deadline, onFailure }) =>
  ({ version, waves: waves.split(','), maxFailed: Number(maxFailed), soak, deadline: deadline || undefined, onFailure });

/** @param {WaveRollout} rollout */
export const warningNotices = ({ warnings = [] }) => warnings.map((text) => notice('warn', 'Warning', text));

/** @param {WaveRollout} rollout */
export function outsideWaves({ offline, pinned, inNoWave }) {
  const counts = [offline && count(offline, 'offline host'), pinned && count(pinned, 'pinned host'), inNoWave && count(inNoWave, 'host')];
  return counts.some(Boolean) && h('p.hint', {}, `In no wave: ${counts.filter(Boolean).join(' and ')}.`);
}

/**
 * Each step of a rollout changes its etag, which must not keep anyone from stopping it. So this compares the id.
 * @param {string} channel @param {string} id @param {import('../lib/writes.js').Write} planned
 */
async function stop(channel, id, planned) {
  /** @type {WaveRollout} */
  const current = await v1(rolloutPath(channel));
  if (current.id !== id) throw new Error(`This rollout has ended, and one of ${current.version} has started. Close the dialog and start again.`);
  await perform(planned);
}

/** @param {WaveRollout} rollout */
export function pause({ channel, id, version }) {
  confirmAction({
    title: `Pause the rollout of ${version} to ${channel}`,
    verb: 'Pause',
    command: () => cli('rollout', 'pause', channel),
    request: () => write('POST', `${rolloutPath(channel)}/pause`),
    send: ([planned]) => stop(channel, id, planned),
  });
}

/** @param {WaveRollout} rollout */
export function resume({ channel, version, etag, maxFailed }) {
  confirmAction({
    title: `Resume the rollout of ${version} to ${channel}`,
    verb: 'Resume',
    fields: maxFailedField(maxFailed),
    command: (values) => cli('rollout', 'resume', channel, Number(values.maxFailed) !== maxFailed && `--max-failed=${Number(values.maxFailed)}`),
    request: (values) => write('POST', `${rolloutPath(channel)}/resume`, { etag, body: { maxFailed: Number(values.maxFailed) } }),
  });
}

/** The etag keeps a dialog that was left open from ending the soak of a later wave. @param {WaveRollout} rollout */
export function promoteRollout({ channel, version, etag, wave, waves }) {
  confirmAction({
    title: `Promote the rollout of ${version} to ${channel}`,
    verb: 'Promote',
    fields: wave < waves.length && checkbox('Start all remaining waves', 'all', false),
    command: (values) => cli('rollout', 'promote', channel, Boolean(values.all) && '--all'),
    request: (values) => write('POST', `${rolloutPath(channel)}/promote`, { etag, body: { all: Boolean(values.all) } }),
  });
}

/** @param {string} channel @param {RolloutRef} rollout */
export function abort(channel, { id, version }) {
  confirmAction({
    title: `Abort the rollout of ${version} to ${channel}`,
    verb: 'Abort',
    danger: true,
    command: () => cli('rollout', 'abort', channel),
    request: () => write('POST', `${rolloutPath(channel)}/abort`),
    send: ([planned]) => stop(channel, id, planned),
  });
}
