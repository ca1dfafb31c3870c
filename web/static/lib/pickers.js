// Form controls that choose among many regions or images.
import { h, valueOf } from './dom.js';
import { checkbox, select } from './forms.js';
import { badge, button, table } from './widgets.js';

const CLASSES = ['Standard_LRS', 'Standard_ZRS', 'Premium_LRS'];
const FILTER_FROM = 7;

/** Adds a filter and bulk selection to a long list of checkboxes. @param {number} size @param {Child} content @param {string} item */
function picker(size, content, item) {
  const list = h('div.picker', {}, content);
  const items = () => [.../** @type {NodeListOf<HTMLElement>} */ (list.querySelectorAll(item))];
  const oninput = (/** @type {Event} */ event) => items().forEach((element) => {
    element.hidden = !element.querySelector('input')?.name.replace(/^\w+:/, '').toLowerCase().includes(valueOf(event.target).trim().toLowerCase());
  });
  const setAll = (/** @type {boolean} */ checked) => {
    for (const box of items().map((element) => !element.hidden && element.querySelector('input'))) {
      if (box && !box.disabled) box.checked = checked;
    }
    list.dispatchEvent(new Event('input', { bubbles: true }));
  };
  return h('div.stack', {}, size >= FILTER_FROM && h('div.actions', {},
    h('input', { type: 'search', 'aria-label': 'Filter', placeholder: 'Filter', oninput }),
    button('Select shown', () => setAll(true)), button('Clear shown', () => setAll(false))), list);
}

/** @param {string[]} names @param {string[]} selected */
export function namePicker(names, selected) {
  return picker(names.length, h('div.choices', {}, names.map((name) => checkbox(name, `pick:${name}`, selected.includes(name)))), 'label');
}

/** @param {string[]} names @param {Record<string, string>} values */
export const pickedNames = (names, values) => names.filter((name) => values[`pick:${name}`]);

/**
 * Regions with their replica count and class. The home region and the classes of an existing version cannot change.
 * @param {string[]} regions @param {Target[]} targets @param {Version} [version]
 */
export function targetPicker(regions, targets, version) {
  const rows = regions.map((name) => {
    const target = targets.find((candidate) => candidate.name === name);
    const home = name === version?.location;
    const storageClass = target?.storageAccountType ?? version?.storageAccountType ?? CLASSES[0];
    return [
      checkbox([name, home && badge('plain', 'home')], `target:${name}`, Boolean(target), { disabled: home }),
      h('input', { type: 'number', name: `count:${name}`, 'aria-label': `Replicas in ${name}`, required: true, min: 1, max: 100,
        'data-if': `target:${name}`, value: target?.regionalReplicaCount ?? version?.replicaCount ?? 1 }),
      target && version
        ? [storageClass, h('input', { type: 'hidden', name: `class:${name}`, value: storageClass })]
        : select({ name: `class:${name}`, 'aria-label': `Class in ${name}`, 'data-if': `target:${name}` },
          [...new Set([...CLASSES, storageClass])], storageClass),
    ];
  });
  return picker(regions.length, table('Target regions', ['Region', 'Replicas', 'Class'], rows), 'tbody tr');
}

/** @param {string[]} regions @param {Record<string, string>} values @param {string} [home] @returns {Target[]} */
export function pickedTargets(regions, values, home) {
  return regions.filter((name) => values[`target:${name}`] || name === home).map((name) =>
    ({ name, regionalReplicaCount: Number(values[`count:${name}`]), storageAccountType: values[`class:${name}`] }));
}

/** Selected regions come first, in their stored order. @param {Target[]} targets @param {string[]} regions */
export const targetsFirst = (targets, regions) => [...new Set([...targets.map((target) => target.name), ...regions])];
