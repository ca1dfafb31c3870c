import { confirmAction } from '../lib/dialog.js';
import { count, parsePeriod, period } from '../lib/format.js';
import { fieldRow, optionalField, periodField } from '../lib/forms.js';
import { imageAction } from '../lib/permissions.js';
import { resourcePath } from '../lib/route.js';
import { cli } from '../lib/session.js';
import { button, card, empty, facts, notice } from '../lib/widgets.js';
import { write } from '../lib/writes.js';

/** @param {RetentionPolicy} policy */
export function retentionText({ keep, maxVersions, maxAgeSeconds }) {
  return [keep && `keep ${keep}`, maxVersions && `at most ${maxVersions}`, maxAgeSeconds && `up to ${period(maxAgeSeconds)}`]
    .filter(Boolean).join(', ') || 'None';
}

/** @param {string} [why] */
export const retentionNotice = (why) => why && notice('warn', 'This image keeps more than its policy allows', `Its ${why}.`);

/** @param {Definition} image @param {RetentionPolicy} policy @param {Can} can */
export function retentionCard(image, policy, can) {
  const { keep, maxVersions, maxAgeSeconds, keepUsedSeconds } = policy;
  const active = Object.values(policy).some(Boolean);
  return card('Retention',
    can(imageAction(image.name, 'write')) && [button('Edit retention', () => edit(image, policy)), active && button('Turn off', () => turnOff(image))],
    active
      ? facts({
        'Kept in all regions': keep > 0 && `The newest ${count(keep, 'version')}`,
        'Deleted beyond': maxVersions > 0 && count(maxVersions, 'version'),
        'Deleted after': maxAgeSeconds > 0 && period(maxAgeSeconds),
        'Spared if downloaded within': keepUsedSeconds ? period(keepUsedSeconds) : '',
        'Past releases spared': releasePeriods(policy),
      })
      : empty('No retention policy', 'A policy shrinks old versions to their home region, or deletes them.'));
}

/** @param {Definition} image */
const retentionPath = ({ gallery, name }) => `${resourcePath(gallery, name)}/retention`;

/** Formats the periods as stable=365d,lts=3650d. @param {RetentionPolicy} policy */
const releasePeriods = ({ keepReleasedSeconds = {} }) =>
  Object.entries(keepReleasedSeconds).map(([channel, seconds]) => `${channel}=${period(seconds)}`).join(',');

/** The inverse of releasePeriods. @param {string} text @returns {Record<string, number>} */
const parseReleasePeriods = (text) => Object.fromEntries(text.split(',').filter(Boolean).map((item) => {
  const [channel, length = ''] = item.trim().split('=');
  return [channel, parsePeriod(length)];
}));

/** @param {Record<string, string>} values @param {RetentionPolicy} old */
function releasedFlag({ keepReleased }, { keepReleasedSeconds = {} }) {
  const removed = Object.fromEntries(Object.keys(keepReleasedSeconds).map((channel) => [channel, 0]));
  const items = Object.entries({ ...removed, ...parseReleasePeriods(keepReleased) })
    .map(([channel, seconds]) => `${channel}=${seconds && period(seconds)}`);
  return items.length > 0 && `--keep-released=${items.join(',')}`;
}

/** @param {Record<string, string>} values @param {RetentionPolicy} old @returns {RetentionPolicy} */
const policyOf = ({ keep, maxVersions, maxAge, keepUsed, keepReleased }, old) => ({
  keep: Number(keep), maxVersions: Number(maxVersions), maxAgeSeconds: parsePeriod(maxAge), keepUsedSeconds: parsePeriod(keepUsed),
  keepReleasedSeconds: keepReleased || old.keepReleasedSeconds ? parseReleasePeriods(keepReleased) : undefined,
});

/** @param {Definition} image @param {RetentionPolicy} policy */
function edit(image, policy) {
  const { keep, maxVersions, maxAgeSeconds, keepUsedSeconds } = policy;
  confirmAction({
    title: `Edit the retention of ${image.gallery}/${image.name}`,
    text: 'An empty field turns its rule off.',
    verb: 'Save',
    fields: [
      fieldRow(optionalField('Newest versions to keep in all regions', 'keep', { type: 'number', min: 0, value: keep || '' }),
        optionalField('Delete versions beyond this many', 'maxVersions', { type: 'number', min: 0, value: maxVersions || '' })),
      fieldRow(periodField('Delete versions older than', 'maxAge', { placeholder: 'such as 90d', value: maxAgeSeconds ? period(maxAgeSeconds) : '' }),
        periodField('Spare versions downloaded within', 'keepUsed', { placeholder: 'such as 30d', value: keepUsedSeconds ? period(keepUsedSeconds) : '' })),
      optionalField('Spare what a channel has served within', 'keepReleased', { placeholder: 'such as stable=365d', value: releasePeriods(policy),
        pattern: '[^=,]+=\\d{1,9}[dhms](,[^=,]+=\\d{1,9}[dhms])*', title: 'Channels and periods, such as stable=365d,lts=3650d' }),
    ],
    command: (values) => cli('retention', 'set', `${image.gallery}/${image.name}`, `--keep=${values.keep || 0}`,
      `--max-versions=${values.maxVersions || 0}`, `--max-age=${values.maxAge || 0}`, `--keep-used=${values.keepUsed || 0}`,
      releasedFlag(values, policy)),
    request: (values) => write('PUT', retentionPath(image), { etag: image.etag, body: policyOf(values, policy) }),
  });
}

/** @param {Definition} image */
function turnOff(image) {
  confirmAction({
    title: `Turn off the retention of ${image.gallery}/${image.name}`,
    verb: 'Turn off',
    command: () => cli('retention', 'remove', `${image.gallery}/${image.name}`),
    request: () => write('DELETE', retentionPath(image)),
  });
}
