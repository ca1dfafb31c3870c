import { regionNames, v1 } from '../lib/api.js';
import { confirmAction } from '../lib/dialog.js';
import { h } from '../lib/dom.js';
import { bytes, count, duration, nameList, sum, versionName } from '../lib/format.js';
import { checkbox } from '../lib/forms.js';
import { pickedTargets, targetPicker, targetsFirst } from '../lib/pickers.js';
import { versionPath } from '../lib/route.js';
import { cli } from '../lib/session.js';
import { detail, notice, warnings } from '../lib/widgets.js';

const MAX_ESTIMATE_LINES = 6;

/** @param {Version} version */
export async function editRegions(version) {
  // The stored order is kept, since tools such as Terraform would report a new one as a change.
  const regions = targetsFirst(version.targetRegions, await regionNames());
  /** @param {Record<string, string>} values */
  const changeOf = (values) => ({ targetRegions: pickedTargets(regions, values, version.location), allowRemoval: Boolean(values.allowRemoval) });
  confirmAction({
    title: `Edit regions of ${versionName(version)}`,
    text: 'You choose the class when you add a region. It cannot change afterwards.',
    verb: 'Apply',
    fields: [targetPicker(regions, version.targetRegions, version), checkbox('Allow removal of regions', 'allowRemoval')],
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
        throw new Error(`This deletes the replicas in ${nameList(removed)}. Select “Allow removal of regions” to confirm.`);
      }
      await v1(versionPath(version), { method: 'PATCH', body, etag: version.etag });
    },
  });
}

/** @param {Estimate} estimate */
function estimateView({ regions, warnings: lost }) {
  const total = sum(regions.map((region) => region.bytes));
  const removes = regions.some((region) => region.replicas === 0);
  const lines = regions.filter((region) => region.bytes || region.replicas !== region.replicasBefore).map((region) => h('div', {},
    `${region.region}: ${region.replicasBefore} → ${count(region.replicas, 'replica')}`,
    region.bytes > 0 && `, ${bytes(region.bytes)}`, region.seconds && `, ${duration(region.seconds)} at the bandwidth limit`));
  return h('div.stack', {}, warnings(lost),
    notice(removes ? 'warn' : 'info', total ? `Up to ${bytes(total)} to move` : 'Nothing to move between regions',
      lines.slice(0, MAX_ESTIMATE_LINES), lines.length > MAX_ESTIMATE_LINES && h('div', {}, `and ${count(lines.length - MAX_ESTIMATE_LINES, 'more region')}`),
      total > 0 && detail('Data that a region already has from other versions is not sent again.')));
}
