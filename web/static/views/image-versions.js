// The table of an image's versions, and the selection in it.
import { h } from '../lib/dom.js';
import { bytes, count } from '../lib/format.js';
import { noMatches, searchBox } from '../lib/forms.js';
import { versionAction } from '../lib/permissions.js';
import { matrixCell, regionColumns, replicationSummary } from '../lib/progress.js';
import { href, refresh, versionPath } from '../lib/route.js';
import { cli } from '../lib/session.js';
import { button, card, detail, empty, link, pager, prose, table, time } from '../lib/widgets.js';
import { aliasBadge, stateBadges, useSummary } from './version-badges.js';

/** The selection survives paging and searching within one image. */
const selection = { image: '', /** @type {Set<string>} */ names: new Set() };

/** @param {string[]} names @param {boolean} selected */
function select(names, selected) {
  names.forEach((name) => (selected ? selection.names.add(name) : selection.names.delete(name)));
  refresh();
}

/** @param {Definition} image @param {VersionPage} page @param {Can} can */
export function versionsCard(image, page, can) {
  if (selection.image !== image.id) Object.assign(selection, { image: image.id, names: new Set() });
  const selectable = can(versionAction(image.name, 'delete'));
  const regions = regionColumns(page.rows);
  const rows = page.rows.map((version) => [
    h('div.selectable', {}, selectable && selectBox(version.name), h('div', {},
      h('div.prose.wrap', {}, link(href(versionPath(version)), version.name),
        (page.aliases ?? []).map(({ name, ...alias }) => alias.version === version.name && !(regions && name === 'latest') &&
          aliasBadge(name, alias.regions, version.regions)),
        stateBadges(version)),
      detail(version.size > 0 && `${bytes(version.size)} · `, time(version.published)), version.publisher && detail(`by ${version.publisher}`),
      version.tags && prose(version.tags.map((tag) => h('span.tag', {}, tag)), version.moreTags && h('span.detail', {}, `+${version.moreTags}`)))),
    ...(regions?.map((region) => regionCell(version, region))
      ?? [replicationSummary(version)]),
    useSummary(version),
  ]);
  const none = image.name.startsWith('@')
    ? empty('No versions yet', 'Publish the first one with the CLI.', cli('app', 'publish', '--help'))
    : empty('No versions yet', 'Upload a file, import a URL, or use the CLI.', cli('publish', 'disk.qcow2', `${image.gallery}/${image.name}/1.0.0`));
  return card(count(page.total, 'version'), [selectable && selectionActions(image, page), searchBox('Filter by version or tag')],
    table('Versions', ['Version', ...regions ?? ['Replication'], 'Downloads'], rows, noMatches() || none), pager(page));
}

/** An import shows its progress under the region that runs it. @param {VersionRow} version @param {string} region */
function regionCell(version, region) {
  if (!version.importing && !version.error) return matrixCell(version, region);
  const waits = !version.error && version.imports?.every((source) => source.region !== region);
  if (!waits) return replicationSummary(version);
  return detail(version.cells.some((cell) => cell.region === region) ? 'After the import' : 'Not a target');
}

/** @param {string} name */
function selectBox(name) {
  return h('input', { type: 'checkbox', 'aria-label': `Select ${name}`, checked: selection.names.has(name),
    onchange: (event) => select([name], /** @type {HTMLInputElement} */ (event.target).checked) });
}

/** @param {Definition} image @param {VersionPage} page */
function selectionActions(image, page) {
  const shown = page.rows.map(({ name }) => name);
  const remove = async () => (await import('./version-delete.js'))
    .deleteVersions(image, [...selection.names], (name) => selection.names.delete(name));
  return [
    selection.names.size > 0 && button(`Delete ${selection.names.size} selected`, remove, 'danger'),
    selection.names.size > 0 && button('Clear selection', () => select([...selection.names], false)),
    shown.some((name) => !selection.names.has(name)) && button('Select page', () => select(shown, true)),
  ];
}
