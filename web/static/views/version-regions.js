import { regionNames, v1 } from '../lib/api.js';
import { confirmAction } from '../lib/dialog.js';
import { h } from '../lib/dom.js';
import { bytes, count, duration, sum, versionName } from '../lib/format.js';
import { select } from '../lib/forms.js';
import { versionPath } from '../lib/route.js';
import { cli } from '../lib/session.js';
import { badge, detail, notice, table } from '../lib/widgets.js';

const CLASSES = ['Standard_LRS', 'Standard_ZRS', 'Premium_LRS'];

/** @param {Version} version */
export async function editRegions(version) {
  // The stored order is kept, since tools such as Terraform would report a new one as a change.
  const regions = [...new Set([...version.targetRegions.map((target) => target.name), ...await regionNames()])];
  /** @param {Record<string, string>} values */
  const changeOf = (values) => {
    const names = regions.filter((name) => values[`target:${name}`] || name === version.location);
    return {
      targetRegions: names.map((name) =>
        ({ name, regionalReplicaCount: Number(values[`count:${name}`]), storageAccountType: values[`class:${name}`] })),
      allowRemoval: Boolean(values.allowRemoval),
    };
  };
  confirmAction({
    title: `Edit regions of ${versionName(version)}`,
    text: 'You choose the class when you add a region. It cannot change afterwards.',
    verb: 'Apply',
    fields: [
      table('Target regions', ['Region', 'Replicas', 'Class'], regions.map((name) => regionRow(version, name))),
      h('label.check', {}, h('input', { type: 'checkbox', name: 'allowRemoval' }), 'Allow removal of regions'),
    ],
    command: (values) => {
      const { targetRegions, allowRemoval } = changeOf(values);
      const targets = targetRegions.map((t) => `${t.name}=${t.regionalReplicaCount}=${t.storageAccountType}`);
      return cli('version', 'update', versionName(version), '--regions', targets.join(','), allowRemoval && '--allow-removal');
    },
    preview: async (values) => estimateView(await v1(`${versionPath(version)}/estimate`, { method: 'POST', body: changeOf(values) })),
    run: async (values) => {
      const body = changeOf(values);
      const removed = version.targetRegions.map(({ name }) => name).filter((name) => !body.targetRegions.some((t) => t.name === name));
      if (removed.length && !body.allowRemoval) {
        throw new Error(`This deletes the replicas in ${removed.join(', ')}. Select “Allow removal of regions” to confirm.`);
      }
      await v1(versionPath(version), { method: 'PATCH', body, etag: version.etag });
    },
  });
}

/** @param {Version} version @param {string} name */
function regionRow(version, name) {
  const target = version.targetRegions.find((candidate) => candidate.name === name);
  const home = name === version.location;
  const storageClass = target?.storageAccountType ?? version.storageAccountType ?? CLASSES[0];
  return [
    h('label.check', {}, h('input', { type: 'checkbox', name: `target:${name}`, checked: Boolean(target), disabled: home }),
      name, home && badge('plain', 'home')),
    h('input', { type: 'number', name: `count:${name}`, 'aria-label': `Replicas in ${name}`, required: true, min: 1, max: 100,
      value: target?.regionalReplicaCount ?? version.replicaCount ?? 1 }),
    target
      ? [storageClass, h('input', { type: 'hidden', name: `class:${name}`, value: storageClass })]
      : select({ name: `class:${name}`, 'aria-label': `Class in ${name}` }, CLASSES, storageClass),
  ];
}

/** @param {{regions: RegionEstimate[]}} estimate */
function estimateView({ regions }) {
  const total = sum(regions.map((region) => region.bytes));
  const removes = regions.some((region) => region.replicas === 0);
  const lines = regions.filter((region) => region.bytes || region.replicas !== region.replicasBefore).map((region) => h('div', {},
    `${region.region}: ${region.replicasBefore} → ${count(region.replicas, 'replica')}`,
    region.bytes > 0 && `, ${bytes(region.bytes)}`, region.seconds && `, ${duration(region.seconds)} at the bandwidth limit`));
  return notice(removes ? 'warn' : 'info', total ? `Up to ${bytes(total)} to move` : 'Nothing to move between regions', lines,
    total > 0 && detail('Data that a region already has from other versions is not sent again.'));
}
