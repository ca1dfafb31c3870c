// Publishes a version from a local file or from a URL.
import { list, regionNames, upload, v1 } from '../lib/api.js';
import { confirmAction } from '../lib/dialog.js';
import { byId, h } from '../lib/dom.js';
import { bytes, count, duration, nameList, targetText } from '../lib/format.js';
import { checkbox, fieldRow, fieldset, moreOptions, optionalField, selectField, textField } from '../lib/forms.js';
import { pickedTargets, targetPicker, targetsFirst } from '../lib/pickers.js';
import { href, navigate, resourcePath, versionPath } from '../lib/route.js';
import { cli, session } from '../lib/session.js';
import { changedTags, tagFlags, tagLines, tagsField } from '../lib/tags.js';
import { bar, detail, notice } from '../lib/widgets.js';
import { encryptionSets } from './image-actions.js';

/** @typedef {Record<string, string>} Values */
/** @typedef {{name: string, location: string, targets: Target[], encryptionSet?: string}} Plan */

/** @param {Definition} image @returns {Promise<Version | undefined>} */
async function newestVersion({ gallery, name }) {
  /** @type {Page<VersionRow>} */
  const { rows: [newest] } = await list('versions', { gallery, image: name, q: '', page: '' });
  return newest && v1(versionPath(newest));
}

/** @param {Version} [previous] */
const nextNumber = (previous) => previous?.name.replace(/\d+$/, (patch) => String(Number(patch) + 1)) ?? '1.0.0';

/** The form starts from the settings that the cluster would give the version. @param {Definition} image @param {'file' | 'url'} source */
export async function publish(image, source) {
  const [previous, names] = await Promise.all([newestVersion(image), regionNames()]);
  const here = session.user?.region ?? '';
  /** @type {{location: string, targetRegions: Target[], encryptionSet?: string}} */
  const { location: home, targetRegions: targets, encryptionSet: set } =
    await v1(`${resourcePath(image.gallery, image.name, nextNumber(previous))}/plan`, { method: 'POST', body: {} });
  const regions = targetsFirst(targets, names);
  const sets = await encryptionSets(set);
  const plaintextAllowed = !image.defaultEncryptionSet && !image.requireEncryption;

  /** @param {Values} values @returns {Plan} */
  const planOf = (values) => {
    const picked = pickedTargets(regions, values);
    const location = [home, here].find((region) => picked.some(({ name }) => name === region)) ?? picked[0]?.name;
    return { name: values.name, location, targets: picked, encryptionSet: values.set || undefined };
  };
  confirmAction({
    title: `${source === 'file' ? 'Upload' : 'Import'} a version of ${image.gallery}/${image.name}`,
    text: 'The file can be raw, qcow2, VHD, VHDX, VMDK, VDI or OVA, also compressed or in an archive.',
    verb: 'Publish',
    fields: [
      source === 'file'
        ? textField('File', 'source', { type: 'file', id: 'publish-file' })
        : textField('URL (its origin must be in the nodes’ imports.allow)', 'source', { type: 'url', maxlength: 2048 }),
      fieldRow(
        textField('Version', 'name', { value: nextNumber(previous), pattern: '\\d+\\.\\d+\\.\\d+', title: 'Three numbers, such as 1.2.0' }),
        (sets.length > 0 || !plaintextAllowed) && selectField('Encryption set', 'set', plaintextAllowed ? [['', 'None'], ...sets] : sets, set)),
      fieldset('Regions', '', targetPicker(regions, targets)),
      moreOptions(
        optionalField('Checksum of the file', 'checksum', { placeholder: 'sha256:HEX or sha512:HEX', pattern: 'sha(256|512):[0-9A-Fa-f]+' }),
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
    preview: async (values) => previous && regressions(planOf(values), previous),
    run: async (values, task) => {
      const [plan, tags] = [planOf(values), changedTags(values.tags)];
      if (!plan.location) throw new Error('Select at least one region.');
      const path = resourcePath(image.gallery, image.name, plan.name);
      await (source === 'file' ? sendFile(path, plan, values, task) : importURL(path, plan, values, tags));
      navigate(href(path));
    },
  });
}

/** Warns of what the new version lacks. @param {Plan} plan @param {Version} previous */
function regressions({ targets, encryptionSet }, previous) {
  const missing = previous.targetRegions.map(({ name }) => name).filter((name) => !targets.some((target) => target.name === name));
  const dataDisks = (previous.disks?.length ?? 1) - 1;
  const lines = [
    missing.length > 0 && `It will not be in ${nameList(missing)}.`,
    previous.encrypted && !encryptionSet && 'It will not be encrypted.',
    dataDisks > 0 && `It will lack the ${count(dataDisks, 'data disk')}, unless the file is an OVA. The CLI can add them with --data-disk.`,
  ].filter(Boolean);
  return lines.length > 0 && notice('warn', `This version differs from ${previous.name}`, lines.map((line) => h('div', {}, line)));
}

/** @param {string} path @param {Plan} plan @param {Values} values @param {Values} [tags] */
function importURL(path, { location, targets, encryptionSet }, { source, checksum, member, asIs, exclude }, tags) {
  const imports = [{ lun: -1, uri: source, checksum, member, asIs: Boolean(asIs) }];
  return v1(path, { method: 'PUT', onlyNew: true,
    body: { location, targetRegions: targets, encryptionSet, excludeFromLatest: Boolean(exclude), tags, imports } });
}

/** @param {string} path @param {Plan} plan @param {Values} values @param {import('../lib/dialog.js').Task} task */
function sendFile(path, { location, targets, encryptionSet }, { checksum, member, asIs, exclude, tags }, { report, signal }) {
  const [file] = /** @type {HTMLInputElement} */ (byId('publish-file')).files ?? [];
  const settings = { location, regions: targets.map(targetText).join(','), encryptionSet, checksum, member,
    ignoreDefaults: !encryptionSet && 'true', asIs: asIs && 'true', excludeFromLatest: exclude && 'true' };
  const query = new URLSearchParams(Object.entries(settings).flatMap(([name, value]) => (value ? [[name, value]] : [])));
  tagLines(tags).forEach((tag) => query.append('tag', tag));
  const started = Date.now();
  const onProgress = (/** @type {number} */ sent) => report(uploadProgress(sent, file.size, (Date.now() - started) / 1000));
  onProgress(0);
  return upload(`${path}/file`, query, file, onProgress, signal);
}

/** @param {number} sent @param {number} total @param {number} seconds */
function uploadProgress(sent, total, seconds) {
  if (sent >= total) return [h('progress.info', { 'aria-label': 'Upload progress' }), detail('The node is decoding and storing the file. Keep this page open.')];
  const rate = seconds > 1 && sent / seconds;
  return [bar('info', 'Upload progress', sent / total),
    detail(`Uploaded ${bytes(sent)} of ${bytes(total)}`, rate ? ` · ${bytes(rate)}/s · ${duration((total - sent) / rate)} left` : '')];
}
