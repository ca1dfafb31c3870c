// Hosts and rollouts. The test reports for each host with its own credential, as an agent does.
import assert from 'node:assert/strict';
import {
  check, cluster, createDisk, createUser, dialog, follow, gone, heading, HOSTILE, logIn, open, page, press, row, see, step, story, submit, table,
} from './story.js';

const IMAGE = '/galleries/prod/images/debian';
const STABLE = 'prod/debian/stable';
const SHOPS = 26; // more than a page

const tile = (label) => page.locator('.tiles > div', { has: page.getByRole('term').getByText(label, { exact: true }) }).getByRole('link');
const shownHosts = () => table('Hosts').locator('tbody th a:not(.tag)').allTextContents();

const addHost = async (name, labels) => (await cluster.api('POST', '/hosts', { name, scope: ['prod'], labels })).token;

function report(token, versions, more, machine = 'machine') {
  const image = { follow: STABLE, driver: 'libvirt', current: versions[0], versions: versions.map((version) => ({ version })), ...more };
  return cluster.api('POST', '/agent/sync', { report: { machine, session: machine, sequence: 1, hostname: HOSTILE, images: [image] } }, { token });
}

async function until(condition) {
  while (!condition((await cluster.api('GET', '/hosts?limit=1')).counts)) await page.waitForTimeout(100);
}

cluster.regions = ['west', 'east'];

story('hosts', () => cluster.start(), () => {
  step('the empty page says how to add a host', async () => {
    await createDisk('disk.raw', '256K');
    await cluster.sh(`for v in 1.0.0 1.1.0; do loggia publish disk.raw prod/debian/$v --regions west,east; done
      loggia channel set ${STABLE} 1.0.0; loggia channel set ${STABLE} 1.1.0`);
    await logIn(cluster.env.LOGGIA_TOKEN, '/hosts');
    await see('No hosts yet');
    await cluster.sh((await page.locator('code').first().textContent()).replace('GALLERY', 'prod'));
  });

  step('a rollout leads from the overview to the failed host, whose report stays text', async () => {
    await Promise.all(Array.from({ length: SHOPS }, async (_, i) => report(await addHost(`shop-${10 + i}`, { ring: 'all' }), ['1.1.0', '1.0.0'])));
    await report(await addHost('lab-1', { ring: 'canary', note: HOSTILE }), ['1.0.0'], { target: '1.1.0', error: HOSTILE, lastError: HOSTILE });
    await report(await addHost('lab-2', { ring: 'canary' }), ['1.0.0'], { target: '1.1.0' });
    await until(({ ready, failed, updating }) => ready === SHOPS && failed && updating);
    await follow('Overview');
    await see('1 failed host');
    await see(`${SHOPS} of ${SHOPS + 3} hosts ready`, row('stable', table('Releases')));
    await check('rollout-overview');
    await follow('1 failed', table('Releases'));
    await see(HOSTILE, row('lab-1'));
    assert.deepEqual(await shownHosts(), ['lab-1']);
    await check('hosts');
    await follow('lab-1');
    await see(HOSTILE, row(STABLE));
    await see('Wants 1.1.0');
    assert.equal(await page.locator('main :is(img, script)').count(), 0);
    await check('host');
  });

  step('filters and pages have deep links', async () => {
    await open('/hosts');
    assert.deepEqual(await Promise.all(['Ready', 'Updating', 'Failed', 'Offline', 'New'].map((label) => tile(label).textContent())),
      [String(SHOPS), '1', '1', '0', '1']);
    await follow('Next');
    await page.reload();
    await see('shop-35');
    assert.equal((await shownHosts()).length, 4);
    await page.getByLabel('Label=value').fill('ring');
    await see('Clear the filters');
    await page.keyboard.type('=canary');
    await see('lab-2');
    assert.deepEqual(await shownHosts(), ['lab-1', 'lab-2']);
    await page.getByLabel('Filter by name').fill('b-2');
    await gone(row('lab-1'));
  });

  step('deletion and revocation count the hosts, and those that keep a revoked version need attention', async () => {
    await open(IMAGE);
    await see(`${SHOPS} of ${SHOPS + 3} hosts ready`, row('stable', table('Channels')));
    await page.getByLabel('Select 1.0.0').check();
    await press('Delete 1 selected');
    await see(`${SHOPS + 2} hosts hold 1.0.0. It is current on 2 of them.`, dialog());
    await open(`${IMAGE}/versions/1.1.0`);
    await press('Delete');
    await see(`${SHOPS} hosts hold this version`, dialog());
    await press('Cancel');
    await press('Revoke');
    await see(`${SHOPS} hosts hold this version`, dialog());
    await submit({ Reason: 'broken' });
    await follow('Overview');
    await follow(`${SHOPS} hosts with a revoked version`);
    await follow('shop-10');
    await see('This host holds the revoked prod/debian/1.1.0');
    await press('Delete');
    await submit();
    await heading('Hosts');
    await assert.rejects(cluster.api('GET', '/hosts/shop-10'), /404/);
  });

  step('a reader of one gallery sees counts, and a reader of the subscription cannot delete', async () => {
    const { id } = await cluster.api('GET', '/galleries/prod');
    await logIn((await createUser('team', id)).token.secret, '/');
    await see(`${SHOPS - 1} hosts with a revoked version on ${STABLE}`);
    await follow('Hosts');
    await see('Your roles do not cover this');
    await logIn((await createUser('auditor', id.split('/', 3).join('/'))).token.secret, '/hosts/lab-1');
    await table('Images').waitFor();
    assert.equal(await page.locator('main button').count(), 0);
  });
});
