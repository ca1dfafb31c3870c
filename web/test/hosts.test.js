// Hosts and rollouts. The test reports for each host with its own credential, as an agent does.
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import {
  check, cluster, createDisk, createUser, dialog, fill, follow, gone, heading, HOSTILE, logIn, open, page, press, preview, row, see, send, step,
  story, submit, table, tick,
} from './story.js';

const IMAGE = '/galleries/prod/images/debian';
const STABLE = 'prod/debian/stable';
const EDGE = 'prod/edge/stable';
const ROLLOUT = '/galleries/prod/images/edge/channels/stable/rollout';
const SHOPS = 26; // more than a page

const tile = (label) => page.locator('.tiles > div', { has: page.getByRole('term').getByText(label, { exact: true }) }).getByRole('link');
const shownHosts = () => table('Hosts').locator('tbody th a:not(.tag)').allTextContents();

const addHost = async (name, labels) => (await cluster.api('POST', '/hosts', { name, scope: ['prod'], labels })).token;

let sequence = 0;

function report(token, versions, more, machine = 'machine') {
  const image = { follow: STABLE, driver: 'libvirt', current: versions[0], versions: versions.map((version) => ({ version })), ...more };
  const agent = { machine, session: machine, sequence: ++sequence, hostname: HOSTILE, connection: { addresses: [] } };
  return cluster.api('POST', '/agent/sync', { report: { ...agent, images: [image] } }, { token });
}

async function until(condition) {
  while (!condition((await cluster.api('GET', '/hosts?limit=1')).counts)) await page.waitForTimeout(100);
}

/**
 * Runs a script as root of a new machine: a mount namespace with empty system directories. It has no systemd, so systemctl
 * runs the command of the packaged unit once.
 */
function onNewMachine(script) {
  const unit = readFileSync(new URL('../../packaging/linux/loggia-agent.service', import.meta.url), 'utf8');
  writeFileSync(join(cluster.dir, 'machine.sh'), `for dir in /etc /srv /var/lib; do mount -t tmpfs tmpfs $dir; done
    systemctl() { test "$*" = 'enable --now loggia-agent' && ${/^ExecStart=\/usr\/bin\/(.*)/m.exec(unit)[1]} --once; }
    ${script}`);
  return cluster.sh('env -i PATH="$PATH" unshare --map-root-user --mount sh -e machine.sh');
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
    await addHost('berlin-1', { site: 'berlin' });
  });

  step('a rollout leads from the overview to the failed host, whose report stays text', async () => {
    await Promise.all(Array.from({ length: SHOPS }, async (_, i) => report(await addHost(`shop-${10 + i}`, { ring: 'all' }), ['1.1.0', '1.0.0'])));
    await report(await addHost('lab-1', { ring: 'canary', note: HOSTILE }), ['1.0.0'], { target: '1.1.0', error: HOSTILE, lastError: HOSTILE });
    await report(await addHost('lab-2', { ring: 'canary' }), ['1.0.0'], { target: '1.1.0' });
    await until(({ ready, failed, updating }) => ready === SHOPS && failed && updating);
    await follow('Overview');
    await see('1 failed host');
    assert.equal(await tile('Failed hosts').textContent(), '1');
    await see('Full stores');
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
    assert.deepEqual((await shownHosts()).slice(0, 4), ['lab-1', 'lab-2', 'berlin-1', 'shop-10']);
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
    await see(`${SHOPS + 2} hosts hold prod/debian/1.0.0 (current on 2,`, dialog());
    await open(`${IMAGE}/versions/1.1.0`);
    await press('Delete');
    await see('it is on channel stable', dialog());
    await press('Cancel');
    await press('Revoke');
    await fill({ Reason: 'broken' });
    await see(`${SHOPS} hosts hold prod/debian/1.1.0`, dialog());
    await submit();
    await follow('Overview');
    assert.equal(await tile('Hosts with a revoked version').textContent(), String(SHOPS));
    await follow(`${SHOPS} hosts with a revoked version`);
    await follow('shop-10');
    await see('This host holds the revoked prod/debian/1.1.0');
    await press('Delete');
    await submit();
    await heading('Hosts');
    await assert.rejects(cluster.api('GET', '/hosts/shop-10'), /404/);
  });

  step('a host joins its region with the command exactly as it is shown', async () => {
    await cluster.sh(`for v in 1.0.0 2.0.0; do loggia publish disk.raw prod/edge/$v --regions west,east; done; loggia channel set ${EDGE} 1.0.0`);
    await open('/hosts');
    await press('Add host');
    await see('loggia host join-token', dialog());
    await send({ 'Name': 'vienna-1', 'Region': 'east', 'May read': 'prod/edge', 'Labels': 'site=vienna' });
    await see('Copy the command now');
    await check('host-command');
    const pasted = await dialog().locator('.copyable code').textContent();
    await onNewMachine(`${pasted}\ncmp disk.raw "$(find /srv/images -type f -path '*1.0.0*' -name '*.raw')"`);
    const { region, labels } = await cluster.api('GET', '/hosts/vienna-1');
    assert.deepEqual([region, labels], ['east', { site: 'vienna' }]);
    await press('Close');
  });

  step('a promotion in waves halts on a failure, which sorts first', async () => {
    const tokens = await Promise.all(['zurich-1', 'zurich-2'].map((name) => addHost(name, { ring: 'first' })));
    await Promise.all(tokens.map((token) => report(token, ['1.0.0'], { follow: EDGE })));
    await until((counts) => counts.new === 1);
    await open('/galleries/prod/images/edge');
    await press('Move');
    await tick('in waves');
    await dialog().getByLabel('Waves', { exact: true }).fill('ring=first,100%');
    await see('Wave 1 (ring=first) will now update 2 hosts: zurich-1 and zurich-2', dialog());
    await see('no host of the first wave reports a check', dialog());
    await check('promote-waves');
    assert.equal(await submit({ Soak: '1d' }), `loggia rollout start ${EDGE} 2.0.0 --waves=ring=first,100% --soak=1d`);
    await see('Running in wave 1 of 2');
    await Promise.all([{ window: '01:00-05:00 CET' }, { error: `check of version 2.0.0: booting | ${HOSTILE}`, errorCode: 'check' }].map((more, i) =>
      report(tokens[i], ['1.0.0'], { follow: EDGE, target: '2.0.0', ...more })));
    while ((await cluster.api('GET', ROLLOUT)).state !== 'halted') await page.waitForTimeout(100);
    await follow('Hosts');
    await see('wave 1', row('zurich-2', table('Hosts')));
    assert.equal((await shownHosts())[0], 'zurich-2'); // by name, it is on the second page
    await see('2 on the old version until a rollout reaches them');
    await check('hosts-halted');
    await follow('zurich-2');
    await see('Failed', table('Recent events'));
    assert.equal(await page.getByText(HOSTILE).and(page.locator('.verdict, table .detail')).count(), 1);
    await check('host-check');
    await open('/galleries/prod/images/edge');
    await see('rollout failed on stable', row('2.0.0', table('Versions')));
    await check('versions-failed-rollout');
    await follow('Overview');
    await table('Releases').waitFor();
    assert.equal(await page.getByText(/rollout of .* is halted/).count(), 1);
    await see('0 of 4 hosts updated to 2.0.0', table('Releases'));
    await follow(`The rollout of 2.0.0 to ${EDGE} is halted`);
    await see(HOSTILE, table('Failures'));
    assert.deepEqual(await table('Failures').locator('.verdict, pre').allTextContents(), [`check of version 2.0.0: ${HOSTILE}`, 'booting']);
    assert.equal(await page.getByRole('button', { name: 'Promote' }).count(), 0);
    await follow('Activity');
    await see('Rollout halted');
    await follow('Rollouts');
    await see('Halted', table('Rollouts'));
    await check('rollouts');
    await follow(EDGE);
    await table('Failures').waitFor();
    await check('rollout');
    await press('Resume');
    await preview().getByRole('alert').waitFor();
    await submit({ 'Hosts that may fail': '1' });
    await see('waiting for the download window');
    await follow('zurich-1');
    await see('Waits for its download window, 01:00-05:00 CET');
  });

  step('a host is found, retried, labeled and pinned', async () => {
    await open('/search?q=ring=first+zurich-2');
    await follow('zurich-2');
    await see('In wave 1');
    await press('Retry');
    await submit();
    await see('Retried', table('Recent events'));
    await press('Edit labels');
    assert.match(await submit({ Labels: `note=${HOSTILE}` }), /--remove-label=ring$/);
    await see(`note=${HOSTILE}`);
    await press('Pin');
    await submit();
    await see('1.0.0', table('Pins'));
    await check('host-pinned');
    await press('Unpin');
    await submit();
    await gone(table('Pins'));
  });

  step('a rollout is paused, and dialogs say that they would abort it', async () => {
    await follow(EDGE);
    await press('Move');
    await fill({ Version: '1.0.0' });
    await see(`The rollout of 2.0.0 on ${EDGE} will be aborted`, dialog());
    await press('Cancel');
    await press('Roll back');
    await see(`The rollout of 2.0.0 on ${EDGE} will be aborted`, dialog());
    await press('Cancel');
    await follow('Rollout of 2.0.0 running');
    await press('Pause');
    await submit();
    await see('Paused in wave 1');
    await follow('2.0.0');
    await press('Revoke');
    await fill({ Reason: 'broken' });
    await see(`The rollout of 2.0.0 on ${EDGE} will be aborted`, dialog());
  });

  step('a reader of one gallery sees counts, and a reader of the subscription has no actions', async () => {
    const { id } = await cluster.api('GET', '/galleries/prod');
    await logIn((await createUser('team', id)).token.secret, '/');
    await see(`${SHOPS - 1} hosts with a revoked version on ${STABLE}`);
    await follow('Hosts');
    await see('Your roles do not cover this');
    await open(ROLLOUT);
    await see('ring=first', table('Waves'));
    assert.doesNotMatch(await page.locator('main').textContent(), /zurich|Resume|Abort/);
    await logIn((await createUser('auditor', id.split('/', 3).join('/'))).token.secret, '/hosts/lab-1');
    await table('Images').waitFor();
    assert.equal(await page.locator('main button').count(), 0);
  });

  step('a rollout is aborted', async () => {
    await logIn(cluster.env.LOGGIA_TOKEN, ROLLOUT);
    await press('Abort');
    await submit();
    await see('Aborted in wave 1');
    assert.equal(await page.locator('main button').count(), 0);
    assert.doesNotMatch(await page.locator('main').textContent(), /In no wave/);
  });

  step('a soak is ended, and the activity log names the image', async () => {
    const tokens = await Promise.all([addHost('graz-1', { ring: 'fast' }), addHost('graz-2', { ring: 'slow' })]);
    await Promise.all(tokens.map((token) => report(token, ['1.0.0'], { follow: EDGE })));
    while ((await cluster.api('GET', '/hosts?search=graz')).counts.ready < 2) await page.waitForTimeout(100);
    await cluster.sh(`loggia rollout start ${EDGE} 2.0.0 --waves ring=fast,ring=slow,100% --soak 1d`);
    await report(tokens[0], ['2.0.0', '1.0.0'], { follow: EDGE });
    await open(ROLLOUT);
    await press('Promote');
    await see('Wave 2 (ring=slow) will now update 1 host', dialog());
    await tick('all remaining waves');
    await see(/Wave 3 \(100%\) will now update/, dialog());
    await check('promote-rollout');
    assert.equal(await submit(), `loggia rollout promote ${EDGE} --all`);
    await see('Running in wave 3 of 3');
    await check('rollout-promoted');
    await follow('Activity');
    await see(EDGE, table('Events').getByRole('row').filter({ hasText: 'Rollout promoted' }));
  });
});
