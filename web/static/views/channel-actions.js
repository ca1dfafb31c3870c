import { regionNames, v1, v1List } from '../lib/api.js';
import { canRollBack, regionsByVersion } from '../lib/channel-regions.js';
import { confirmAction, inform } from '../lib/dialog.js';
import { h } from '../lib/dom.js';
import { nameList } from '../lib/format.js';
import { checkbox, fieldRow, fieldset, moreOptions, optionalField, textArea, textField, versionField } from '../lib/forms.js';
import { namePicker, pickedNames } from '../lib/pickers.js';
import { resourcePath } from '../lib/route.js';
import { cli } from '../lib/session.js';
import { detail, notice, prose, table, time } from '../lib/widgets.js';
import { hostResults } from './holders.js';
import { abort, abortNotice, previewWaves, start, startCommand, waveFields } from './rollout-actions.js';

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
      optionalField('From now on, take only what this channel has served', 'source', { list: 'channel-names', maxlength: 63 })));
  const inWaves = waveFields();
  toggle(inWaves);
  confirmAction({
    title: `Promote a version of ${gallery}/${image}`,
    text: 'Each region keeps its current version until the new one is complete there.',
    verb: 'Promote',
    fields: [
      fieldRow(
        versionField(version),
        textField('Channel', 'name', { value: name ?? (channels.length === 1 ? channels[0].name : 'stable'), list: 'channel-names',
          maxlength: 63, pattern: '[a-z][a-z0-9\\-]*', title: 'Lowercase letters, digits and dashes' })),
      h('datalist', { id: 'channel-names' }, channels.map((channel) => h('option', { value: channel.name }))),
      channels.length > 0 && !image.startsWith('@') &&
        checkbox('Roll out to hosts in waves', 'inWaves', false, { oninput: () => [atOnce, inWaves].forEach(toggle) }),
      atOnce, inWaves,
    ],
    command: (values) => (values.inWaves ? startCommand(named(values.name), values) : cli('channel', 'set', named(values.name),
      values.version || 'VERSION', regionsFlag(pickedNames(regions, values)), values.key && '--require-key=key.pub',
      values.source && `--require-channel=${values.source}`)),
    preview: async (values) => h('div.stack', {},
      !values.inWaves && await hostResults({ gallery, image, name: values.version }),
      values.inWaves ? await previewWaves(named(values.name), values) : [
        abortNotice(find(values.name), `Hosts get ${values.version} without waves, wherever the channel moves.`),
        channels.length > 0 && !find(values.name) && notice('warn', `${values.name} is a new channel`,
          `Hosts that use ${nameList(channels.map((channel) => channel.name))} keep their version.`),
        movePreview(find(values.name), await v1(resourcePath(gallery, image, values.version)), pickedNames(regions, values)),
      ]),
    // The conditions keep a concurrent move, rollback or rollout from being overwritten.
    run: async (values) => {
      const channel = find(values.name);
      if (values.inWaves) return start(named(values.name), values, channel?.etag);
      return v1(channelPath({ gallery, image, name: values.name }), { method: 'PUT', etag: channel?.etag, onlyNew: !channel,
        body: { version: values.version, regions: pickedNames(regions, values), requiredKey: values.key || undefined,
          requiredChannel: values.source || undefined } });
    },
  });
}

/** Shows or hides a fieldset. Hidden fields are neither validated nor sent. @param {Element} fields */
const toggle = (fields) => fields.toggleAttribute('disabled', fields.toggleAttribute('hidden'));

/** @param {Channel | undefined} channel @param {Version} version @param {string[]} picked */
function movePreview(channel, version, picked) {
  const targets = version.targetRegions.map(({ name }) => name);
  const affected = (channel?.regions ?? []).filter(({ name }) => !picked.length || picked.includes(name));
  const replaced = regionsByVersion(affected.filter(({ name }) => targets.includes(name)), 'version').filter((old) => old.version !== version.name);
  const lacking = (picked.length ? picked : affected.filter((region) => region.version).map(({ name }) => name)).filter((name) => !targets.includes(name));
  const title = `${channel ? `Moves ${channel.name} to` : 'Creates a channel at'} ${version.name} in ${picked.length ? nameList(picked) : 'all regions'}`;
  return notice(lacking.length ? 'warn' : 'info', title,
    replaced.map((old) => h('div', {}, `Replaces ${old.version} in ${nameList(old.names)}.`)),
    lacking.length > 0 && h('div', {}, `${version.name} is not replicated to ${nameList(lacking)}, so the channel will not serve it there.`));
}

/** @param {ChannelRegion} region */
function rollbackStep({ version, pending, previous, revoked }) {
  if (revoked) return `The revoked ${revoked} is removed, and hosts keep ${version ?? 'nothing'}`;
  return pending ? `The move to ${pending} is canceled, and hosts keep ${version ?? 'nothing'}` : `${version} → ${previous}`;
}

/** Names the regions in which a rollback did not change what hosts get. @param {Channel} before @param {Channel} after */
function unchangedNotice(before, after) {
  const kept = after.regions.filter((now) => before.regions.some((was) =>
    was.name === now.name && was.version === now.version && (was.revoked !== now.revoked || was.pending !== now.pending)));
  const lines = regionsByVersion(kept, 'version').map(({ version, names }) => h('div', {}, `Hosts in ${nameList(names)} still get ${version}.`));
  return lines.length > 0 && notice('warn', 'The rollback removed a version that was not being served', lines,
    kept.some(canRollBack) && h('div', {}, 'Roll back again to go further.'));
}

/** @param {Channel} channel */
export function rollBack(channel) {
  if (channel.rollout) {
    return abort(channelName(channel), channel.rollout,
      notice('warn', 'During a rollout, a rollback only aborts it', 'To move the channel back as well, roll back again afterwards.'));
  }
  const candidates = channel.regions.filter(canRollBack);
  const regions = candidates.map(({ name }) => name);
  const steps = candidates.map(rollbackStep);
  confirmAction({
    title: `Roll back ${channelName(channel)}`,
    verb: 'Roll back',
    danger: true,
    fields: [
      channel.undoneRollout && notice('warn', `The rollout of ${channel.undoneRollout} is already aborted`,
        'A rollback also takes the version before it off the channel.'),
      notice('info', 'One step back means', [...new Set(steps)].map((step) =>
        h('div', {}, `${step} in ${nameList(regions.filter((_, i) => steps[i] === step))}`))),
      fieldset('Regions', 'With none selected, the channel moves back wherever it points to the version that was promoted last.',
        namePicker(regions, [])),
    ],
    command: (values) => cli('channel', 'rollback', channelName(channel), regionsFlag(pickedNames(regions, values)),
      Boolean(channel.undoneRollout) && '--from=VERSION'),
    run: async (values) => unchangedNotice(channel,
      await v1(`${channelPath(channel)}/rollback`, { method: 'POST', etag: channel.etag, body: { regions: pickedNames(regions, values) } })),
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
    text: 'Pulls and feeds that name the channel will fail. Its versions remain, but retention may then delete them.',
    fields: abortNotice(channel, 'Its hosts keep the version that they have.'),
    verb: 'Remove',
    danger: true,
    command: () => cli('channel', 'delete', channelName(channel)),
    run: () => v1(channelPath(channel), { method: 'DELETE', etag: channel.etag }),
  });
}
