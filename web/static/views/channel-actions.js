import { regionNames, v1List } from '../lib/api.js';
import { confirmAction, inform } from '../lib/dialog.js';
import { h } from '../lib/dom.js';
import { nameList } from '../lib/format.js';
import { checkbox, fieldRow, fieldset, moreOptions, optionalField, textArea, textField, versionField } from '../lib/forms.js';
import { namePicker, pickedNames } from '../lib/pickers.js';
import { href, navigate, resourcePath, rolloutPath } from '../lib/route.js';
import { cli } from '../lib/session.js';
import { detail, notice, prose, table, time } from '../lib/widgets.js';
import { write } from '../lib/writes.js';
import { startBody, startCommand, waveFields } from './rollout-actions.js';

/** @param {{gallery: string, image: string, name: string}} channel */
const channelPath = ({ gallery, image, name }) => `${resourcePath(gallery, image)}/channels/${encodeURIComponent(name)}`;

/** @param {{gallery: string, image: string, name: string}} channel */
const channelName = ({ gallery, image, name }) => `${gallery}/${image}/${name}`;

/** @param {string[]} regions */
const regionsFlag = (regions) => regions.length > 0 && `--regions=${regions.join(',')}`;

/** Moves a channel, at once or in waves. @param {string} gallery @param {string} image @param {string} [version] @param {string} [name] */
export async function promote(gallery, image, version, name) {
  /** @type {[Channel[], string[]]} */
  const [channels, regions] = await Promise.all([v1List(`${resourcePath(gallery, image)}/channels`), regionNames()]);
  const find = (/** @type {string} */ wanted) => channels.find((channel) => channel.name === wanted);
  const named = (/** @type {string} */ channel) => channelName({ gallery, image, name: channel || 'CHANNEL' });
  const atOnce = fieldset('Regions', 'Select regions to move the channel only there. With none selected, it moves everywhere.',
    namePicker(regions, []), moreOptions(textArea('From now on, require a signature by this public key (PEM)', 'key', '', { rows: 4 }),
      optionalField('From now on, take only what this channel has served', 'source', { list: 'channel-names' })));
  const inWaves = waveFields();
  toggle(inWaves);
  confirmAction({
    title: `Promote a version of ${gallery}/${image}`,
    verb: 'Promote',
    fields: [
      fieldRow(
        versionField(version),
        textField('Channel', 'name', { value: name ?? (channels.length === 1 ? channels[0].name : 'stable'), list: 'channel-names' })),
      h('datalist', { id: 'channel-names' }, channels.map((channel) => h('option', { value: channel.name }))),
      channels.length > 0 && !image.startsWith('@') &&
        checkbox('Roll out to hosts in waves', 'inWaves', false, { oninput: () => [atOnce, inWaves].forEach(toggle) }),
      atOnce, inWaves,
    ],
    command: (values) => (values.inWaves ? startCommand(named(values.name), values) : cli('channel', 'set', named(values.name),
      values.version || 'VERSION', regionsFlag(pickedNames(regions, values)), values.key && '--require-key=key.pub',
      values.source && `--require-channel=${values.source}`)),
    // The conditions keep a concurrent move, rollback or rollout from being overwritten.
    request: (values) => {
      const [path, etag] = [channelPath({ gallery, image, name: values.name }), find(values.name)?.etag];
      if (values.inWaves) return write('POST', `${path}/rollout`, { etag, body: startBody(values) });
      return write('PUT', path, { etag, onlyNew: !etag, body: { version: values.version, regions: pickedNames(regions, values),
        requiredKey: values.key || undefined, requiredChannel: values.source || undefined } });
    },
    done: (_, values) => {
      if (!values.inWaves) return undefined;
      navigate(href(rolloutPath(named(values.name))));
      return notice('info', 'The rollout has started'); // otherwise the dialog would call the promotion done
    },
  });
}

/** Shows or hides a fieldset. Hidden fields are neither validated nor sent. @param {Element} fields */
const toggle = (fields) => fields.toggleAttribute('disabled', fields.toggleAttribute('hidden'));

/** @param {Channel} channel */
export function rollBack(channel) {
  const regions = channel.rollout ? [] : channel.regions.map(({ name }) => name);
  confirmAction({
    title: `Roll back ${channelName(channel)}`,
    verb: 'Roll back',
    danger: true,
    fields: regions.length > 0 && fieldset('Regions', 'Select regions to roll the channel back only there.', namePicker(regions, [])),
    command: (values) => cli('channel', 'rollback', channelName(channel), regionsFlag(pickedNames(regions, values)),
      Boolean(channel.undoneRollout) && '--from=VERSION'),
    request: (values) => write('POST', `${channelPath(channel)}/rollback`, { etag: channel.etag, body: { regions: pickedNames(regions, values) } }),
  });
}

/** @type {Record<string, string>} */
const MOVES = { set: 'Promoted', rollback: 'Rolled back from', revoke: 'Left the revoked', unrevoke: 'Revocation undone for',
  start: 'Started the rollout of', halt: 'Halted the rollout of', abort: 'Aborted the rollout of' };

/** @param {Channel} channel */
export async function showHistory(channel) {
  /** @type {ChannelMove[]} */
  const moves = await v1List(`${channelPath(channel)}/history`, { rollouts: 'true' });
  inform(`History of ${channelName(channel)}`, table('Moves', ['Move', 'Regions', 'Time'], moves.map((move) => [
    [prose(`${MOVES[move.action] ?? move.action} ${move.version}${move.cause && move.cause !== 'request' ? ` (${move.cause})` : ''}`),
      detail(move.reason)],
    prose(move.regions ? nameList(move.regions, 3) : 'All'),
    [time(move.time), move.by && detail(`by ${move.byName ?? move.by}`)],
  ])));
}

/** @param {Channel} channel */
export function deleteChannel(channel) {
  confirmAction({
    title: `Remove the channel ${channelName(channel)}`,
    verb: 'Remove',
    danger: true,
    command: () => cli('channel', 'delete', channelName(channel)),
    request: () => write('DELETE', channelPath(channel), { etag: channel.etag }),
  });
}
