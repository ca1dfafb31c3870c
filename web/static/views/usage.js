import { v1 } from '../lib/api.js';
import { barChart } from '../lib/chart.js';
import { h } from '../lib/dom.js';
import { bytes, money, nameList, number } from '../lib/format.js';
import { filterMenu } from '../lib/forms.js';
import { permissions } from '../lib/permissions.js';
import { param } from '../lib/route.js';
import { cli } from '../lib/session.js';
import { bar, card, copyable, detail, empty, heading, notAllowed, notice, table, tiles } from '../lib/widgets.js';

const READ_COST = 'Microsoft.CostManagement/query/read';
const READ_USAGE = 'Microsoft.Compute/locations/usages/read';
const CHART_ROWS = 10;
const MAX_QUOTA_COLUMNS = 4;

/** @returns {Promise<View>} */
export default async function usage() {
  const can = await permissions(`/subscriptions/${param('subscription')}`);
  return {
    title: 'Usage and cost',
    refreshSeconds: 60,
    content: [
      heading('Usage and cost', '',
        filterMenu('Period', 'period', [['', 'This month so far'], ['forecast', 'This month, projected'], ['previous', 'Last month']]),
        filterMenu('Grouping', 'by', [['', 'By gallery'], ['region', 'By region'], ['version', 'By version']])),
      await Promise.all([
        can(READ_COST) ? costs() : card('Cost', '', notAllowed(READ_COST)),
        can(READ_USAGE) ? quotas() : card('Quotas', '', notAllowed(READ_USAGE)),
      ]),
    ],
  };
}

/** The end of the selected period. The server starts it at the beginning of that month (UTC). */
function periodEnd() {
  const offset = { previous: 0, forecast: 1 }[param('period')];
  const now = new Date();
  return offset === undefined ? '' : new Date(Date.UTC(now.getUTCFullYear(), now.getUTCMonth() + offset)).toISOString();
}

async function costs() {
  const [by, to] = [param('by') || 'gallery', periodEnd()];
  /** @type {Cost} */
  const { rows, total, currency, unpriced } = await v1('/cost', { params: { by, to } });
  if (!rows.length) return card('Cost', '', empty('No versions in this period', 'Choose another period, or publish a version.'));
  const price = (/** @type {number} */ value) => money(value, currency);
  const largest = rows.sort((a, b) => b.cost - a.cost || b.storageBytes - a.storageBytes).slice(0, CHART_ROWS);
  const note = () => rows.length > CHART_ROWS && detail(`The largest ${CHART_ROWS} of ${number(rows.length)}`);
  return [
    unpriced && notice('info', 'Some usage has no price and counts as 0',
      detail(nameList(unpriced, 10)), 'An operator sets prices with ', h('code', {}, 'loggia price set'), '.'),
    tiles(
      ['Total', price(total.cost)],
      ['Storage', price(total.storageCost), `${bytes(total.storageBytes)} in all replicas`],
      ['Egress', price(total.egressCost), `${bytes(total.egressBytes)} billed`],
      ['Actually sent', bytes(total.sentBytes), 'After deduplication and compression']),
    h('div.columns', {},
      card(`Cost by ${by}`, note(),
        barChart(['Storage', 'Egress'], largest.map((row) => ({ label: row.name, values: [row.storageCost, row.egressCost] })), price)),
      card(`Storage by ${by}`, note(), barChart(['Billed size', 'Written to stores in the period'],
        largest.map((row) => ({ label: row.name, values: [row.storageBytes, row.storedBytes] })), bytes))),
    copyable(cli('cost', '--by', by, to && `--to=${to}`)),
  ];
}

async function quotas() {
  /** @type {List<Usage>} */
  const { value } = await v1('/usage');
  const all = [...new Set(value.map((quota) => quota.region))];
  const regions = all.length > MAX_QUOTA_COLUMNS ? [all.includes(param('region')) ? param('region') : all[0]] : all;
  const rows = [...new Set(value.map((quota) => quota.description))].map((description) => [
    description, ...regions.map((region) => value.filter((q) => q.region === region && q.description === description).map(quotaCell)),
  ]);
  return card('Quotas', regions !== all && filterMenu('Region', 'region', [['', all[0]], ...all.slice(1)]),
    table('Quotas', ['Resource', ...regions], rows), copyable(cli('usage')));
}

/** @param {Usage} quota */
function quotaCell({ currentValue, limit, unit, description }) {
  const format = unit === 'Bytes' ? bytes : number;
  if (limit < 0) return detail(`${format(currentValue)}, no limit`);
  const used = limit > 0 ? currentValue / limit : 1;
  return [bar(used >= 0.9 ? 'warn' : 'info', description, used), detail(`${format(currentValue)} of ${format(limit)}`)];
}
