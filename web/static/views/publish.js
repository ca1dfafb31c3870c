// Publishes a version from a local file or from a URL.
import { list, regionNames, v1 } from '../lib/api.js';
import { confirmAction } from '../lib/dialog.js';
import { byId, h } from '../lib/dom.js';
import { bytes, duration, targetText } from '../lib/format.js';
import { checkbox, fieldRow, fieldset, moreOptions, optionalField, selectField, textField, versionField } from '../lib/forms.js';
import { pickedTargets, targetPicker, targetsFirst } from '../lib/pickers.js';
import { href, navigate, resourcePath } from '../lib/route.js';
import { cli, session } from '../lib/session.js';
import { changedTags, tagFlags, tagLines, tagsField } from '../lib/tags.js';
import { bar, detail } from '../lib/widgets.js';
import { upload, write } from '../lib/writes.js';
import { encryptionSets } from './image-actions.js';

/** @typedef {Record<string, string>} Values */
/** @typedef {{name: string, location: string, targets: Target[], encryptionSet?: string, replacesImport?: string}} Plan */

/** The form starts from the settings that the cluster would give the version. @param {Definition} image @param {'file' | 'url'} source */
export async function publish(image, source) {
  /** @type {[VersionNumbers, string[]]} */
  const [{ next, failedImports = {} }, names] =
    await Promise.all([list('version-numbers', { gallery: image.gallery, image: image.name }), regionNames()]);
  const here = session.user?.region ?? '';
  /** @type {{location: string, targetRegions: Target[], encryptionSet?: string}} */
  const { location: home, targetRegions: targets, encryptionSet: set } =
    await v1(`${resourcePath(image.gallery, image.name, next)}/plan`, { method: 'POST', body: {}, harmless: true });
  const regions = targetsFirst(targets, names);
  const sets = await encryptionSets(set);
  const plaintextAllowed = !image.defaultEncryptionSet && !image.requireEncryption;

  /** @param {Values} values @returns {Plan} */
  const planOf = (values) => {
    const picked = pickedTargets(regions, values);
    const location = [home, here].find((region) => picked.some(({ name }) => name === region)) ?? picked[0]?.name;
    return { name: values.version, location, targets: picked, encryptionSet: values.set || undefined,
      replacesImport: failedImports[values.version] };
  };
  confirmAction({
    title: `${source === 'file' ? 'Upload' : 'Import'} a version of ${image.gallery}/${image.name}`,
    text: 'The file can be raw, qcow2, VHD, VHDX, VMDK, VDI or OVA, also compressed or in an archive.',
    verb: 'Publish',
    background: source === 'url',
    fields: [
      source === 'file'
        ? textField('File', 'source', { type: 'file', id: 'publish-file' })
        : textField('URL (its origin must be in the nodes’ imports.allow)', 'source', { type: 'url', maxlength: 2048 }),
      fieldRow(
        versionField(next),
        (sets.length > 0 || !plaintextAllowed) && selectField('Encryption set', 'set', plaintextAllowed ? [['', 'None'], ...sets] : sets, set)),
      fieldset('Regions', '', targetPicker(regions, targets)),
      moreOptions(
        optionalField('Checksum of the file', 'checksum', { placeholder: 'sha256:HEX or sha512:HEX' }),
        optionalField('Name of the disk, if an archive holds several', 'member'), tagsField(),
        checkbox('Exclude from latest', 'exclude'), checkbox('Take the bytes as a raw disk, whatever they look like (--as-is)', 'asIs')),
    ],
    command: (values) => {
      const plan = planOf(values);
      return cli(source === 'file' ? 'publish' : 'import', values.source || source.toUpperCase(), `${image.gallery}/${image.name}/${plan.name}`,
        `--regions=${plan.targets.map(targetText).join(',')}`, Boolean(plan.location) && plan.location !== here && `--location=${plan.location}`,
        plan.encryptionSet !== set && (plan.encryptionSet ? `--encryption-set=${plan.encryptionSet}` : '--no-defaults'),
        values.checksum && `--checksum=${values.checksum}`, values.member && `--member=${values.member}`, ...tagFlags(values.tags),
        values.exclude && '--exclude-from-latest', values.asIs && '--as-is');
    },
    request: (values) => {
      const plan = planOf(values);
      if (!plan.location) throw new Error('Select at least one region.');
      return (source === 'file' ? fileWrite : importWrite)(resourcePath(image.gallery, image.name, plan.name), plan, values);
    },
    send: source === 'file' ? sendFile : undefined,
    done: (_, { version }) => navigate(href(resourcePath(image.gallery, image.name, version))),
  });
}

/** @param {string} path @param {Plan} plan @param {Values} values */
function importWrite(path, { location, targets, encryptionSet, replacesImport }, { source, checksum, member, asIs, exclude, tags }) {
  const imports = [{ lun: -1, uri: source, checksum, member, asIs: Boolean(asIs) }];
  return write('PUT', path, { onlyNew: true, body: { location, targetRegions: targets, encryptionSet,
    excludeFromLatest: Boolean(exclude), tags: changedTags(tags), imports, replacesImport } });
}

/** @param {string} path @param {Plan} plan @param {Values} values */
function fileWrite(path, { location, targets, encryptionSet, replacesImport }, { checksum, member, asIs, exclude, tags }) {
  return write('PUT', `${path}/file`, { params: { location, regions: targets.map(targetText).join(','), encryptionSet, checksum, member,
    ignoreDefaults: encryptionSet ? '' : 'true', asIs: asIs && 'true', excludeFromLatest: exclude && 'true', tag: tagLines(tags), replacesImport } });
}

/** @param {import('../lib/writes.js').Write[]} writes @param {import('../lib/dialog.js').Task} task */
function sendFile([planned], { report, signal }) {
  const [file] = /** @type {HTMLInputElement} */ (byId('publish-file')).files ?? [];
  const started = Date.now();
  const onProgress = (/** @type {number} */ sent) => report(uploadProgress(sent, file.size, (Date.now() - started) / 1000));
  onProgress(0);
  return upload(planned, file, onProgress, signal);
}

/** @param {number} sent @param {number} total @param {number} seconds */
function uploadProgress(sent, total, seconds) {
  if (sent >= total) return [h('progress.info', { 'aria-label': 'Upload progress' }), detail('The node is decoding and storing the file. Keep this page open.')];
  const rate = seconds > 1 && sent / seconds;
  return [bar('info', 'Upload progress', sent / total),
    detail(`Uploaded ${bytes(sent)} of ${bytes(total)}`, rate ? ` · ${bytes(rate)}/s · ${duration((total - sent) / rate)} left` : '')];
}
