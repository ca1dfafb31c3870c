// A story is a series of tests in Chromium against one real cluster. Later steps use what earlier ones created.
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { after, before, describe, it } from 'node:test';
import { inspect, launch, newPage } from './browser.js';
import { Cluster } from './cluster.js';

export const HOSTILE = `<img src=x onerror=alert(1)>'"$(echo no)</script>`;

export const cluster = new Cluster();
export let page;
const faults = [];

export const open = (path, region = 'east') => page.goto(`${cluster.address(region)}/ui${path}`); // east forwards writes to west
export const see = (text, within = page) => within.getByText(text).filter({ visible: true }).first().waitFor();
export const gone = (locator) => locator.first().waitFor({ state: 'detached' });
export const press = (name, within = page) => within.getByRole('button', { name, exact: true }).click();
export const follow = (name, within = page) => within.getByRole('link', { name, exact: true }).first().click();
export const row = (hasText, within = page) => within.locator('tbody tr', { hasText });
export const table = (name) => page.getByRole('region', { name, exact: true });
export const heading = (name) => page.getByRole('heading', { name, exact: true, level: 1 }).waitFor();
export const dialog = () => page.getByRole('dialog');
export const preview = () => dialog().getByRole('region', { name: 'Preview', exact: true });
export const tick = (name) => dialog().getByRole('checkbox', { name }).check();
export const command = () => dialog().locator('.copyable code').first().textContent();
export const check = async (name) => faults.push(...await inspect(page, name));

/** Waits for a problem, and unfolds the list if necessary. On a nearly full disk, each store has a problem that comes first. */
export async function seeProblem(text) {
  const problems = page.getByRole('region', { name: 'Problems', exact: true });
  const problem = problems.getByText(text).first();
  await problem.waitFor({ state: 'attached' });
  if (!await problem.isVisible()) await problems.locator('> details > summary').click();
  await problem.waitFor();
}

export async function fill(fields) {
  await dialog().waitFor();
  for (const [label, value] of Object.entries(fields)) await dialog().getByLabel(label).first().fill(value);
}

export async function chooseFile(name) {
  const [chooser] = await Promise.all([page.waitForEvent('filechooser'), dialog().getByLabel('File', { exact: true }).click()]);
  await chooser.setFiles(join(cluster.dir, name));
}

/** Fills and submits the open dialog, after checking that the CLI knows the command that it shows. */
export async function send(fields = {}) {
  await fill(fields);
  const shown = await command();
  for (const part of shown.startsWith('loggia ') ? shown.split(' && ') : []) {
    const help = await cluster.sh(`${part} --help`);
    if (!help.includes('(required)')) assert.doesNotMatch(help, /Available Commands/, part); // a mere group requires no flag
  }
  await dialog().locator('footer button').last().click();
  return shown;
}

/** Like send, and waits until the action has succeeded. */
export async function submit(fields) {
  const shown = await send(fields);
  await gone(dialog());
  return shown;
}

export async function logIn(token, path) {
  await page.context().clearCookies();
  await open(path);
  await page.getByLabel('Access token').fill(token);
  await page.keyboard.press('Enter');
  await page.locator('.frame, [role=alert]').first().waitFor();
}

export async function createUser(name, scope, role = 'Reader') {
  const { id } = await cluster.api('POST', '/acl/principals', { kind: 'ServicePrincipal', name });
  if (scope) await cluster.api('POST', '/acl/assignments', { principal: id, role, scope });
  return { id, token: await cluster.api('POST', '/tokens', { name: id, principal: id }) };
}

/** Writes a disk of random data with a boot signature. */
export const createDisk = (name, size) => cluster.sh(`head -c ${size} /dev/urandom >${name}
  printf '\\125\\252' | dd of=${name} bs=1 seek=510 conv=notrunc`);

export function step(name, run) {
  it(name, async (t) => {
    try {
      await run();
    } catch (error) {
      t.diagnostic(`${page.url()}: ${(await page.locator('body').innerText()).replace(/\s+/g, ' ')}`);
      throw error;
    }
    assert.deepEqual(faults.splice(0), []);
  });
}

export function story(name, startCluster, steps) {
  describe(name, () => {
    let browser;
    before(async () => {
      browser = await launch();
      page = await newPage(browser, faults);
      await startCluster();
    });
    after(() => Promise.all([browser?.close(), cluster.close()]));
    steps();
  });
}
