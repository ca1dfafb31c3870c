import { regionNames, v1 } from '../lib/api.js';
import { confirmAction } from '../lib/dialog.js';
import { h } from '../lib/dom.js';
import { bytes, count, duration, sum, versionName } from '../lib/format.js';
import { checkbox } from '../lib/forms.js';
import { pickedTargets, targetPicker, targetsFirst } from '../lib/pickers.js';
import { versionPath } from '../lib/route.js';
import { cli } from '../lib/session.js';
import { detail, notice } from '../lib/widgets.js';
import { write } from '../lib/writes.js';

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
    request: (values) => write('PATCH', versionPath(version), { etag: version.etag, body: changeOf(values) }),
    estimate: (values) => v1(`${versionPath(version)}/estimate`, { method: 'POST', body: changeOf(values), harmless: true }).then(estimateView),
  });
}

/** @param {Estimate} estimate */
function estimateView({ regions }) {
  const lines = regions.filter((region) => region.bytes).map((region) =>
    h('div', {}, `${region.region}: ${bytes(region.bytes)}`, region.seconds && `, ${duration(region.seconds)} at the bandwidth limit`));
  return lines.length > 0 && notice('info', `Up to ${bytes(sum(regions.map((region) => region.bytes)))} to move`,
    lines.slice(0, MAX_ESTIMATE_LINES), lines.length > MAX_ESTIMATE_LINES && h('div', {}, `and ${count(lines.length - MAX_ESTIMATE_LINES, 'more region')}`),
    detail('Data that a region already has from other versions is not sent again.'));
}
