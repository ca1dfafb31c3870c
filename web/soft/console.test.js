// Login, replication, sharing, activity and failures.
import assert from 'node:assert/strict';
import { createServer } from 'node:http';
import {
  check, cluster, command, createDisk, createUser, dialog, follow, gone, heading, HOSTILE, logIn, open, page, press, preview, row, see, seeProblem,
  step, story, submit, table,
} from './story.js';

const IMAGE = '/galleries/prod/images/debian';
const VERSION = `${IMAGE}/versions/1.2.0`;

const emptyMirror = createServer((_, response) => response.writeHead(404).end()).listen(0, '127.0.0.1').unref();
const mirrorURL = () => `http://127.0.0.1:${emptyMirror.address().port}`;

story('console', () => cluster.start('--premium', '--imports-allow', mirrorURL()), () => {
  step('a browser at / logs in with a link that works once, on any node', async () => {
    await page.goto(cluster.address());
    await see('Access token');
    await check('login');
    await page.goto(cluster.loginLink.replace(cluster.address(), cluster.address('east')));
    await see('No versions yet');
    await check('empty');
    assert.doesNotMatch(page.url(), /login/);
    assert.equal(await page.evaluate(() => document.cookie), '');
    await press('Log out');
    await see('Access token');
    await page.goto(cluster.loginLink);
    await see('already used');
    await page.goto(await cluster.sh('loggia ui'));
    await follow('Cluster');
    await see('Quorum is 2');
  });

  step('editing regions previews the bytes, and the replica reaches 100% without a reload', async () => {
    await createDisk('disk.raw', '16M');
    await cluster.sh(`loggia publish disk.raw prod/debian/1.0.0 --regions west,east
      loggia publish disk.raw prod/debian/1.1.0 --regions west,east,asia
      head -c 48M /dev/urandom >>disk.raw
      loggia publish disk.raw prod/debian/1.2.0 --regions west,east --tag team=web
      loggia image update prod/debian --description 'Debian 12 base image'
      loggia gallery update prod --soft-delete --description 'Production images'
      loggia limit set 500kB/s --to asia`);
    await open(VERSION);
    await page.evaluate(() => { window.notReloaded = true; });
    await press('Edit regions');
    await dialog().getByRole('checkbox', { name: 'asia' }).check();
    await see(/Up to 64\.\d\sMiB to move/);
    await check('edit-regions');
    assert.equal(await submit(),
      'loggia version update prod/debian/1.2.0 --regions west=1=Standard_LRS,east=1=Standard_LRS,asia=1=Standard_LRS');
    await see(/B\/s · .* left/, row('asia'));
    await see('limited to 500 kB/s into asia', row('asia'));
    await check('version');
    await follow('Overview');
    await see('Replicating', row('prod/debian/1.2.0'));
    await check('overview');
    await page.goBack();
    await press('Pause');
    await submit();
    await see('Paused', row('asia'));
    await press('Resume');
    await submit();

    await follow('debian');
    const inAsia = (version) => row(version).locator('td[data-label=asia]');
    await see('latest', inAsia('1.1.0'));
    await see(/B\/s · .* left/, inAsia('1.2.0'));
    await see('team=web', row('1.2.0'));
    await see('by admin', row('1.2.0'));
    await check('image');
    await cluster.sh('loggia limit remove --to asia');
    await see('100%', inAsia('1.2.0'));
    await see('latest', inAsia('1.2.0'));
    assert.ok(await page.evaluate(() => window.notReloaded));
  });

  step('a region is removed only with consent, and a new one gets its class', async () => {
    await open(`${IMAGE}/versions/1.0.0`);
    await press('Edit regions');
    await dialog().getByRole('checkbox', { name: 'east' }).uncheck();
    await see('east', preview().getByRole('alert'));
    await check('refused');
    await dialog().getByLabel('Allow removal').check();
    await see('in east will be deleted');
    await dialog().getByRole('checkbox', { name: 'asia' }).check();
    await dialog().getByLabel('Class in asia').selectOption('Premium_LRS');
    await submit({ 'Replicas in west': '2' });
    const { targetRegions } = await cluster.api('GET', `${IMAGE}/versions/1.0.0`);
    assert.deepEqual(targetRegions.map((target) => [target.name, target.regionalReplicaCount]), [['west', 2], ['asia', 1]]);
    assert.equal(targetRegions[1].storageAccountType, 'Premium_LRS');
    // The second replica in west is a copy within the region, so only the disk for asia counts.
    await see('3 of 3');
    await see('within the region', row('west'));
    assert.match(await page.locator('.tiles > div', { hasText: 'Between regions' }).innerText(), /Transferred\s+(0\sB|1[56]\.\d\sMiB)/);
  });

  step('download URL, exclude from latest by keyboard, delete and restore', async () => {
    await open(VERSION);
    await see(/1[56]\.\d\sMiB/, row('east').locator('td[data-label="Already there"]')); // deduplicated against 1.1.0
    await press('Download URL');
    await press('Create URL');
    for (const url of [await dialog().getByRole('link').getAttribute('href'), await cluster.sh(await command())]) {
      assert.equal((await page.request.head(url)).headers()['content-length'], String(64 << 20));
    }
    await page.keyboard.press('Escape');

    await page.getByRole('button', { name: 'Edit regions' }).focus();
    for (const key of ['Tab', 'Enter']) await page.keyboard.press(key);
    await see('What will happen');
    for (const key of ['Tab', 'Enter']) await page.keyboard.press(key);
    await gone(dialog());
    await see('excluded from latest');
    assert.equal(await page.locator(':focus').textContent(), 'Include in latest');
    assert.equal((await cluster.api('GET', `${IMAGE}/versions/latest`)).name, '1.1.0');

    await press('Delete');
    await see('can be restored until');
    await submit();
    await see('2 versions');
    await press('Restore');
    await submit();
    await see('3 versions');
  });

  step('search and paging have deep links', async () => {
    await cluster.sh('loggia publish disk.raw ci/nightly/1.0.0');
    const { disks } = await cluster.api('GET', VERSION);
    await Promise.all(Array.from({ length: 29 }, (_, i) =>
      cluster.api('PUT', `/galleries/ci/images/nightly/versions/1.0.${i + 1}`, { disks })));
    await open('/galleries/ci/images/nightly');
    await follow('Next');
    await page.reload();
    await see('Page 2 of 2');
    assert.equal(await row('1.0.').count(), 5);
    await page.getByLabel('Filter by version').fill('1.0.2');
    await see('11 versions');
    await page.keyboard.type('x');
    await see('Nothing matches “1.0.2x”');
    await open('/galleries/missing');
    await see('Check the name');
    await check('not-found');
  });

  step('sharing, roles and locks', async () => {
    const { id } = await createUser('build-farm');
    await open('/galleries/prod');
    await see('1.1.0', row('debian'));
    await check('gallery');
    await follow('Access');
    const recipient = 'partner';
    await cluster.api('POST', '/acl/tenants', { name: recipient });
    await press('Share');
    await submit({ 'Subscription or tenant': recipient });
    await press('Assign role');
    await submit({ Principal: id });
    await press('Add lock');
    await submit({ Name: 'keep', Notes: 'Used by the build farm' });
    await see('CanNotDelete');
    await check('access');
    await assert.rejects(cluster.api('DELETE', VERSION), /lock/);
    for (const text of ['keep', 'build-farm', recipient]) {
      await press('Remove', row(text));
      await submit();
      await row(text).waitFor({ state: 'detached' });
    }
    await press('Stop sharing');
    await submit();
    await see('Make public');
  });

  step('hostile text stays text, in pages and in commands', async () => {
    const tags = { note: HOSTILE };
    await cluster.api('PATCH', '/galleries/ci', { description: HOSTILE, tags });
    await cluster.api('PATCH', '/galleries/ci/images/nightly', { description: HOSTILE, tags });
    await cluster.api('PATCH', '/galleries/ci/images/nightly/versions/1.0.0', { tags });
    await open('/galleries/ci/access');
    await press('Make public');
    await submit({ prefix: 'contoso', email: 'images@example.org', Publisher: 'https://example.org/images', Legal: 'javascript:alert(1)' });
    await press('Add lock');
    await dialog().getByLabel('Name').fill('quoted');
    await dialog().getByLabel('Notes').fill(HOSTILE);
    await cluster.sh(await command());
    await page.reload();
    await see(HOSTILE, row('quoted'));

    const inert = async () => assert.equal(await page.locator('main :is(img, script, [href^="javascript" i])').count(), 0);
    for (const path of ['/ci/access', '/ci/images/nightly', '/ci/images/nightly/versions/1.0.0', '']) {
      await open(`/galleries${path}`);
      await see(HOSTILE);
      await inert();
    }
    await check('galleries');
    await follow('Catalog');
    await see('javascript:alert(1)');
    await inert();
    await check('catalog');
    await cluster.sh(`mkdir pulled; cd pulled; ${await page.locator('code').textContent()}; cmp disk.raw ../disk.raw`);
    await follow('nightly');
    await see('Page 1 of 2');
    await follow('1.0.28');
    await heading('nightly 1.0.28');
    await press('Report');
    await submit({ Details: 'Contains a miner' });
    assert.match(await cluster.sh('loggia community reports'), /Contains a miner/);
  });

  step('activity filters, usage and cost', async () => {
    await open(`/activity?hours=1&scope=${(await cluster.api('GET', VERSION)).id}`);
    await see('Succeeded', row('prod/debian/1.2.0'));
    // Regions and exclusion are the edits; previews are not logged.
    assert.deepEqual(await Promise.all(['Publish', 'Edit', 'Restore'].map((verb) => row(`${verb} version`).count())), [1, 2, 1]);
    await see('Create download URL for version');
    await check('activity');
    await page.getByLabel('Status').selectOption('Failed');
    await row('Succeeded').first().waitFor({ state: 'detached' });
    await see('Delete version', row('Failed'));
    assert.match(await cluster.sh(await page.locator('code').textContent()), /delete/);

    await cluster.api('PUT', '/prices', { currency: 'EUR', storage: [{ class: 'Standard_LRS', price: 100 }], egress: [{ price: 100 }] });
    await open('/usage?period=forecast&by=region');
    await see('Cost by region');
    const { total } = JSON.parse(await cluster.sh(`${await page.locator('.copyable code').first().textContent()} -o json`));
    await see(`${total.cost.toFixed(2)} EUR`);
    await see('33 of 10,000');
    await see('no limit', row('Stored bytes'));
    await check('usage');
  });

  step('an application in another subscription', async () => {
    const { tenant } = await cluster.api('GET', '/status');
    await cluster.api('POST', '/acl/subscriptions', { name: 'lab', tenant });
    await cluster.sh(`echo hello >agent
      loggia app publish agent tools/agent/1.0.0 --install 'sh ./install.sh' --remove 'rm -r /opt/agent' --subscription lab`);
    await open('/galleries');
    await page.getByLabel('Subscription').selectOption('lab');
    await follow('tools');
    await follow('@agent');
    await heading('@agent');
    await see('latest', row('1.0.0'));
    await check('application');
    await follow('1.0.0');
    await see('sh ./install.sh');
    assert.doesNotMatch(await page.locator('main').innerText(), /Disk/);
    await check('application-version');
    await cluster.sh(`${await page.locator('code', { hasText: 'app pull' }).textContent()}; cmp agent package`);
  });

  step('a failed import is a problem on the overview', async () => {
    await cluster.api('PUT', '/galleries/ci/images/nightly/versions/2.0.0', { imports: [{ lun: -1, uri: `${mirrorURL()}/disk.raw` }] });
    await open('/');
    await seeProblem('could not be imported');
    await follow('ci/nightly/2.0.0');
    await see('The import failed');
    await check('failed-import');
  });

  step('a Reader can change nothing', async () => {
    const { id, token } = await createUser('auditor', '/');
    const [gallery, version] = await Promise.all(['/galleries/prod', VERSION].map((path) => cluster.api('GET', path)));
    await cluster.api('DELETE', `${IMAGE}/versions/1.0.0`);
    await logIn(token.secret, '/cluster');
    await see('Quorum is 2');
    for (const path of [VERSION, IMAGE, '/galleries/prod/access', '/galleries/ci/access']) {
      await open(path);
      await page.locator('table').first().waitFor();
      const buttons = await page.locator('main button').allTextContents();
      assert.deepEqual(buttons.filter((name) => !['Copy', 'Download URL', 'History'].includes(name)), [], path);
    }
    for (const [method, path, data] of [
      ['PATCH', `/v1${VERSION}`, { excludeFromLatest: false }], ['DELETE', `/v1${VERSION}`],
      ['POST', `/v1${VERSION}/pause`, {}], ['POST', `/v1${IMAGE}/deleted-versions/1.0.0/restore`],
      ['POST', '/v1/acl/assignments', { principal: id, role: 'Owner', scope: gallery.id }],
      ['POST', `${gallery.id}/share`, { operationType: 'Reset' }],
      ['PUT', `${gallery.id}/providers/Microsoft.Authorization/locks/x`, { properties: { level: 'ReadOnly' } }],
    ]) {
      const response = await page.request.fetch(`${cluster.address('east')}/ui/api${path}?api-version=2024-03-03`,
        { method, data, headers: { 'Loggia-Console': '1' } });
      assert.equal(response.status(), 403, path);
      assert.match(await response.text(), new RegExp(id), path);
    }
    assert.deepEqual(await cluster.api('GET', VERSION), version);
    await cluster.api('DELETE', `/tokens/${token.id}`);
    await see('Your session has ended');
  });

  step('OIDC login returns to the deep link with the roles of the groups', async () => {
    await cluster.addIssuer(cluster.address('east'));
    await cluster.sh(`loggia acl principal create builders --kind group --issuer corp --subject builders
      loggia acl role assign Reader builders --scope ${(await cluster.api('GET', '/galleries/prod')).id}`);
    await page.context().clearCookies();
    await open('/galleries');
    await press('Log in with corp');
    await page.locator('[name=username]').fill('alice');
    await page.locator('[name=password]').fill('verysecure');
    await page.keyboard.press('Enter');
    await see('Production images');
    assert.deepEqual(await page.locator('tbody a').allTextContents(), ['prod']);
    await follow('Overview');
    await see('latest', row('prod/debian', table('Releases')));
    assert.equal(await row('', table('Releases')).count(), 1);
    await follow('Cluster');
    await see('Your roles do not cover this');
    await open('/callback?code=code&state=state');
    await see('not started in this browser');
  });

  step('a stopped node and one without a quorum show the age of their data', async () => {
    await logIn('wrong', '/');
    await see('malformed');
    await logIn(cluster.env.LOGGIA_TOKEN, '/cluster');
    await see('Quorum is 2');
    await cluster.stop();
    await see(/The data below is \d+\ss old/);
    await cluster.startAlone('east');
    await see(/cannot reach a leader\. Its data is \d+/);
    await see('No leader');
    await see('1 of 3');
    await check('partitioned');
    await follow('Overview');
    await table('Releases').waitFor();
    await see('No leader');
  });
});
