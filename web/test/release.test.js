// From an empty cluster to a released image, and what a team does with it afterwards.
import assert from 'node:assert/strict';
import { createReadStream } from 'node:fs';
import { createServer } from 'node:http';
import { basename, join } from 'node:path';
import {
  check, chooseFile, cluster, command, createDisk, createUser, dialog, fill, follow, gone, heading, HOSTILE, logIn, open, page, press, preview, row,
  see, send, step, story, submit, table, tick,
} from './story.js';

const IMAGE = '/galleries/prod/images/debian';

const vendor = createServer((request, response) => createReadStream(join(cluster.dir, 'vendor', basename(request.url)))
  .on('error', () => response.writeHead(404).end()).pipe(response)).listen(0, '127.0.0.1').unref();
const vendorURL = (path = '') => `http://127.0.0.1:${vendor.address().port}${path}`;

const version = (name) => row(name, table('Versions'));
const stable = () => row('stable', table('Channels'));
const servedByStable = async () =>
  Object.fromEntries((await cluster.api('GET', `${IMAGE}/channels/stable`)).regions.map((region) => [region.name, region.version]));

/** Reads the secret that a dialog shows once, and closes the dialog. */
async function takeSecret() {
  await see('Copy the secret now');
  const secret = await dialog().locator('code').last().textContent();
  await check('secret');
  await press('Close');
  return secret;
}

story('release', () => cluster.start('--imports-allow', vendorURL()), () => {
  step('clicks alone lead from an empty cluster to an image in stable, fetched from a feed', async () => {
    await createDisk('disk.raw', '4M');
    await cluster.sh('gzip -k disk.raw');
    await page.goto(cluster.loginLink.replace(cluster.address(), cluster.address('east')));
    await follow('Create a gallery');
    await press('New gallery');
    await fill({ Name: 'prod', Description: 'Production images' });
    await check('new-gallery');
    await submit();
    await press('New image');
    await fill({ Name: 'debian', Description: 'Debian 12 base image' });
    await check('new-image');
    await submit();
    await heading('debian');
    await check('empty-image');

    await press('Upload file');
    await chooseFile('disk.raw.gz');
    await tick('west');
    await tick('asia');
    await check('upload');
    await submit();
    await see('3 of 3');
    await see(/^8\.0\sMiB/, page.locator('.tiles > div', { hasText: 'Between regions' })); // not the upload itself
    await press('Promote');
    await see('In asia, east and west, channel prod/debian/stable will be 1.0.0');
    assert.equal(await submit(), 'loggia channel set prod/debian/stable 1.0.0');
    await see('stable', page.locator('.subtitle'));

    await follow('prod');
    await follow('Feeds');
    await press('New feed');
    await fill({ Name: 'golden' });
    await check('new-feed');
    await submit();
    await see('stable is 1.0.0 in east');
    const [download] = await Promise.all([page.waitForEvent('download'), follow('Download debian-stable.qcow2')]);
    assert.equal(download.suggestedFilename(), 'debian-1.0.0.qcow2');
    await download.saveAs(join(cluster.dir, 'fetched.qcow2'));
    await check('feed');
    await cluster.sh(`test "$(head -c 3 fetched.qcow2)" = QFI
      loggia publish fetched.qcow2 scratch/fetched/1.0.0
      loggia pull scratch/fetched/1.0.0 -o fetched.raw
      cmp fetched.raw disk.raw`);
  });

  step('a feed’s snippets are copied with the secret, which is not shown', async () => {
    const { secret, simplestreamsUrl } = await cluster.api('GET', '/feeds/golden');
    await page.context().grantPermissions(['clipboard-read', 'clipboard-write']);
    const copySnippet = async () => {
      await page.getByRole('button', { name: /^Cop/ }).first().click();
      await see('Copied');
      return page.evaluate(() => navigator.clipboard.readText());
    };
    const curl = await copySnippet();
    await cluster.sh(`mkdir curl; cd curl; ${curl}\ncmp debian-1.0.0.qcow2 ../fetched.qcow2`);
    for (const platform of (await page.getByRole('navigation', { name: 'Platform' }).getByRole('link').allTextContents()).slice(1)) {
      await follow(platform);
      await page.locator('[aria-current]', { hasText: platform }).waitFor();
      const snippet = await copySnippet();
      assert.ok(snippet.includes(platform === 'Incus' ? new URL(simplestreamsUrl).pathname : secret), platform);
      await cluster.sh(`sh -n <<'SNIPPET'\n${snippet}\nSNIPPET`);
    }
    assert.ok(!(await page.locator('body').innerText()).includes(secret));
    await press('Rotate secret');
    await submit();
    await assert.rejects(cluster.sh(`cd curl; ${curl}`), /401/);
    await follow('Feeds');
    await see('private', row('golden'));
    await check('feeds');
  });

  step('a gallery with an anonymous feed is not called private', async () => {
    await cluster.sh('loggia feed create open --gallery prod --anonymous');
    await open('/galleries');
    await see('Anonymous feed', row('prod'));
    await open('/galleries/prod/access');
    await see('Anyone who can reach a node can read open.');
    assert.equal(await page.getByText('This gallery is private').count(), 0);
    await check('open-gallery');
    await cluster.sh('loggia feed delete open');
    await open('/galleries/prod/feeds');
  });

  step('a refused or canceled upload explains itself and leaves no version', async () => {
    await cluster.sh('echo "<html>Not found</html>" >page.html');
    await open(IMAGE);
    await press('Upload file');
    await chooseFile('page.html');
    await send();
    await dialog().getByRole('alert').waitFor();
    await check('upload-refused');
    await chooseFile('disk.raw');
    await fill({ Version: '1.0.0' });
    await see('already exists', dialog());
    await dialog().getByRole('checkbox', { name: 'asia' }).uncheck();
    await fill({ Version: '1.0.1' });
    await see('it will not be in asia');

    const network = await page.context().newCDPSession(page);
    const limitUpload = (uploadThroughput) =>
      network.send('Network.emulateNetworkConditions', { offline: false, latency: 0, downloadThroughput: -1, uploadThroughput });
    await network.send('Network.enable');
    await limitUpload(30_000);
    await send({ Version: '1.0.1' });
    await see(/Uploaded .* of 4\.0\sMiB · .* left/);
    await check('uploading');
    await press('Cancel');
    await see('The upload was canceled');
    await limitUpload(-1);
    assert.equal((await cluster.api('GET', `${IMAGE}/versions`)).value.length, 1);
  });

  step('an imported version is staged, promoted, rolled back and revoked', async () => {
    await cluster.sh('mkdir vendor; cp disk.raw vendor; head -c 1M /dev/urandom >>vendor/disk.raw; cd vendor; sha256sum disk.raw >SHA256SUMS');
    await press('Import URL');
    await submit({ URL: vendorURL('/disk.raw'), Version: '1.1.0' });
    await see('3 of 3');
    await follow('debian');
    await press('Move', stable());
    await tick('east');
    await see('In east, channel prod/debian/stable will move from 1.0.0 to 1.1.0');
    await check('promote');
    await submit();
    await see('staged', stable());
    assert.deepEqual(await servedByStable(), { asia: '1.0.0', east: '1.1.0', west: '1.0.0' });
    await check('channels');
    await press('Roll back');
    await see('In east, channel prod/debian/stable will move from 1.1.0 to 1.0.0');
    await check('rollback');
    await submit();
    await gone(stable().getByText('staged'));
    await press('Move', stable());
    await submit();
    assert.deepEqual(await servedByStable(), { asia: '1.1.0', east: '1.1.0', west: '1.1.0' });

    await follow('1.1.0', table('Versions'));
    await press('Revoke');
    await submit({ Reason: HOSTILE });
    await see('This version is revoked');
    await see(HOSTILE);
    await check('revoked');
    assert.equal((await servedByStable()).east, '1.0.0');
    await follow('debian');
    await press('History');
    await see('Left the revoked 1.1.0');
    await check('history');
    await press('Close');
    await see('Skips the revoked 1.1.0', stable());
    await press('Roll back');
    await see('revoked 1.1.0', preview());
    await press('Cancel');
  });

  step('a new channel and a rollback that changes nothing for hosts are pointed out', async () => {
    await cluster.sh('loggia channel set prod/debian/beta 1.0.0; loggia publish disk.raw prod/debian/1.0.1; loggia channel set prod/debian/beta 1.0.1');
    await cluster.sh('loggia version revoke prod/debian/1.0.1 --reason broken');
    await open(IMAGE);
    await press('Move', stable());
    await fill({ Channel: 'stabel' });
    await see('Channel prod/debian/stabel will be created');
    await press('Cancel');
    await press('Roll back', row('beta', table('Channels')));
    await see('stays on 1.0.0', preview());
    await submit();
    await cluster.sh('loggia channel delete prod/debian/beta; loggia version delete prod/debian/1.0.1');
  });

  step('a region without latest is announced before the change and listed after it', async () => {
    await open('/galleries/scratch/images/fetched/versions/1.0.0');
    await press('Exclude from latest');
    await see('leaves west without a latest version');
    await check('exclude');
    await submit();
    await follow('Overview');
    await see('has no latest version in west');
    assert.equal(await page.getByText('No problems').count(), 0);
    await check('no-latest');
    await follow('scratch/fetched');
    await see('No latest version in west');
    await open(`${IMAGE}/versions/1.0.0`);
    await press('Revoke');
    await fill({ Reason: 'broken' });
    await see('without a version on channel stable');
    await open(`${IMAGE}/versions/1.1.0`);
    await press('Undo revocation');
    await submit();
    await gone(page.getByText('This version is revoked'));
  });

  step('tags, end of life, defaults and signatures appear, and the search finds the tags', async () => {
    await press('Edit');
    await submit({ 'Tags': `team=web\nnote=${HOSTILE}`, 'End of life': '2099-01-31' });
    await see('2099-01-31');
    assert.deepEqual((await cluster.api('GET', `${IMAGE}/versions/1.1.0`)).tags, { team: 'web', note: HOSTILE });
    await cluster.sh(`openssl genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-256 -out key.pem
      loggia sign prod/debian/1.1.0 --key key.pem`);
    await follow('debian');
    await heading('debian');
    await press('Edit');
    await fill({ 'Tags': `os=linux, 12\nnote=${HOSTILE}`, 'End of life': '2098-12-31' });
    await cluster.sh(await command());
    await press('Cancel');
    await see('os=linux, 12');
    await see('2098-12-31');
    await see('signed', version('1.1.0'));
    await follow('Policies');
    await press('Edit defaults');
    await tick('west');
    await tick('east');
    await check('defaults');
    await submit();
    await see(/^(west, east|east, west)$/);
    await page.getByLabel('Search galleries and hosts').fill('debian team=web');
    await page.keyboard.press('Enter');
    await see('1 result');
    await check('search');
    await follow('prod/debian/1.1.0');
    await table('Signatures').waitFor();
    await check('signed');
  });

  step('retention has a preview, and bulk deletion keeps what a channel uses', async () => {
    const { disks } = await cluster.api('GET', `${IMAGE}/versions/1.0.0`);
    for (const name of ['0.1.0', '0.2.0', '0.3.0']) await cluster.api('PUT', `${IMAGE}/versions/${name}`, { disks });
    await open(`${IMAGE}/policies`);
    await press('Edit retention');
    await fill({ 'beyond': '2' });
    await see('will permanently delete 0.1.0 (');
    await check('retention');
    await submit({ 'beyond': '20', 'older than': '90d' });
    await see('20 versions');
    await check('policies');

    await follow('Versions');
    await see('at most 20, up to 90d');
    for (const name of ['0.1.0', '0.2.0', '1.1.0']) await page.getByLabel(`Select ${name}`).check();
    await press('Delete 3 selected');
    await see(/1\.1\.0.*stable/, preview().getByRole('alert'));
    await check('bulk-delete');
    await send();
    await see('Deleted 2, kept 1');
    await press('Close');
    await see('3 versions');
  });

  step('a mirror creates its image and imports the vendor’s file', async () => {
    await open('/galleries/prod/mirrors');
    await press('Mirror into a new image');
    await dialog().getByLabel('Architecture').selectOption('Arm64');
    await send({ 'Name (letters': 'upstream' });
    await see('New mirror in prod');
    await fill({ 'disk image': vendorURL('/disk.raw'), 'checksum list': vendorURL('/SHA256SUMS'), 'Check every': '1s' });
    await preview().getByRole('alert').waitFor();
    assert.match(await command(), /^loggia mirror create prod\/upstream /);
    await check('new-mirror');
    await submit({ 'Check every': '6h' });
    assert.equal((await cluster.api('GET', '/galleries/prod/images/upstream')).architecture, 'Arm64');
    await see('current', row('upstream'));
    assert.equal((await cluster.api('GET', '/galleries/prod/images/upstream/versions')).value.length, 1);
    await press('Edit', row('upstream'));
    await submit({ 'checksum list': vendorURL('/missing') });
    await see('failing', row('upstream'));
    await check('mirrors');
    await open('/');
    await see('The mirror of prod/upstream is failing');
    assert.equal(await page.locator('[aria-label=Problems] ~ .tiles').count(), 1, 'the problems come first');
    await open('/galleries/prod/images/upstream');
    await see('The mirror of this image is failing');
    await open('/galleries/prod/mirrors');
    await press('Check now');
    await submit();
  });

  step('principals, credentials, tokens and bandwidth limits', async () => {
    await follow('Settings');
    await press('New principal');
    await submit({ Name: 'pipeline' });
    await press('Assign role');
    await dialog().getByRole('combobox').selectOption('Image Publisher');
    await submit({ Scope: 'prod/debian' });
    await press('Add credential');
    await submit({ Name: 'main', Issuer: 'https://127.0.0.1:1', Subject: HOSTILE });
    await press('New secret');
    await send();
    await takeSecret();
    await see(HOSTILE, table('Federated credentials'));
    await check('principal');
    await follow('Principals');
    await see('Service principal', row('pipeline'));
    await check('principals');
    await press('New principal');
    await fill({ Name: 'Pipeline' });
    await see('Another principal has the name "Pipeline"');
    await press('Cancel');

    await follow('Tokens');
    await press('New token');
    await dialog().getByLabel('Acts as').selectOption('pipeline');
    await send({ Name: 'nightly' });
    const asPipeline = `LOGGIA_TOKEN=${await takeSecret()} loggia`;
    assert.match(await cluster.sh(`${asPipeline} version list prod/debian`), /1\.1\.0/);
    await check('tokens');
    await press('Revoke', row('nightly'));
    await submit();
    await assert.rejects(cluster.sh(`${asPipeline} version list prod/debian`));

    await follow('Bandwidth limits');
    await press('New limit');
    await dialog().getByRole('combobox').last().selectOption('asia');
    await submit({ Rate: '100Mbit/s' });
    await press('Edit', row('asia'));
    await submit();
    await check('limits');
    assert.match(await cluster.sh('loggia limit list'), /asia/);
  });

  step('a Reader is offered no change, and the node refuses each one', async () => {
    const { id, token } = await createUser('auditor', '/');
    const { secret } = await cluster.api('GET', '/feeds/golden');
    await logIn(token.secret, '/');
    for (const path of ['/galleries', '/galleries/prod', '/galleries/prod/feeds', '/galleries/prod/feeds/golden', '/galleries/prod/mirrors', IMAGE,
      `${IMAGE}/policies`, `${IMAGE}/versions/1.1.0`, '/settings', `/settings/principals/${id}`, '/settings/tokens', '/settings/limits']) {
      await open(path);
      await page.locator('main .card').first().waitFor();
      const controls = await page.locator('main :is(button, [type=checkbox])').allTextContents();
      assert.deepEqual(controls.filter((name) => !['Copy', 'Download URL', 'History'].includes(name)), [], path);
      assert.ok(!(await page.content()).includes(secret), path);
    }
    for (const [method, path, data] of [
      ['PUT', '/galleries/new', {}], ['PATCH', '/galleries/prod', {}], ['PUT', '/galleries/prod/images/new', {}], ['PATCH', IMAGE, {}],
      ['PUT', `${IMAGE}/versions/2.0.0/file`, 'data'], ['PUT', `${IMAGE}/channels/stable`, { version: '1.0.0' }],
      ['POST', `${IMAGE}/channels/stable/rollback`, {}], ['DELETE', `${IMAGE}/channels/stable`],
      ['PUT', `${IMAGE}/versions/1.1.0/revocation`, { reason: 'x' }], ['DELETE', `${IMAGE}/retention`],
      ['POST', '/feeds', { name: 'new', gallery: 'prod' }], ['POST', '/feeds/golden/rotate'], ['DELETE', '/feeds/golden'],
      ['POST', '/galleries/prod/images/upstream/mirror/sync'], ['DELETE', '/galleries/prod/images/upstream/mirror'],
      ['POST', '/tokens', { name: 'new' }], ['POST', '/acl/principals', { kind: 'User', name: 'new' }], ['PUT', '/limits', { rate: '1MB/s' }],
    ]) {
      const response = await page.request.fetch(`${cluster.address('east')}/ui/api/v1${path}`, { method, data, headers: { 'Loggia-Console': '1' } });
      assert.equal(response.status(), 403, `${method} ${path}`);
    }
  });

  step('an Image Publisher can upload with the image’s regions and key, and is offered nothing else', async () => {
    await cluster.sh('loggia gallery create secure; loggia image create secure/vault; loggia encryption-set create disks');
    await logIn(cluster.env.LOGGIA_TOKEN, '/galleries/secure/images/vault/policies');
    await press('Edit defaults');
    for (const name of ['west', 'asia', 'Refuse unencrypted']) await tick(name);
    await dialog().getByLabel('Encryption set').selectOption('disks');
    await submit();
    const { token } = await createUser('builder', (await cluster.api('GET', '/galleries/secure')).id, 'Image Publisher');
    await logIn(token.secret, '/galleries/secure/images/vault');
    await press('Upload file');
    await chooseFile('disk.raw');
    await submit();
    await see('2 of 2'); // east received the file, but is not a target
    await see('encrypted', page.locator('.subtitle'));
    assert.deepEqual((await page.locator('main button').allTextContents()).filter((name) => !['Copy', 'Download URL'].includes(name)), []);
  });

  step('a consumer in another tenant sees, searches and browses what is shared with them', async () => {
    const { id: tenant } = await cluster.api('POST', '/acl/tenants', { name: 'partner' });
    const { id: subscription } = await cluster.api('POST', '/acl/subscriptions', { name: 'apps', tenant });
    const { id } = await cluster.api('POST', '/acl/principals', { kind: 'ServicePrincipal', name: 'consumer', tenant });
    await cluster.api('POST', '/acl/assignments', { principal: id, role: 'Reader', scope: `/subscriptions/${subscription}` });
    await cluster.sh(`loggia share add prod --subscription-ids ${subscription}`);
    const { secret } = await cluster.api('POST', '/tokens', { name: 'consumer', principal: id });
    await logIn(secret, '/');
    await see('1.1.0', row('stable', table('Releases')));
    await see('Shared with you', table('Releases'));
    await check('consumer-overview');
    await follow('PROD/debian');
    await see('1.1.0', stable());
    await see('stable', version('1.1.0'));
    await check('shared-image');
    await cluster.sh(`mkdir consumer; cd consumer; LOGGIA_TOKEN=${secret} ${await page.locator('code').textContent()}; cmp disk.raw ../vendor/disk.raw`);
    await follow('Shared with you');
    await see('stable 1.1.0');
    await check('shared');
    await page.getByLabel('Search galleries and hosts').fill('debian 1.0');
    await page.keyboard.press('Enter');
    await follow('PROD/debian/1.0.0');
    await heading('debian 1.0.0');
    await check('shared-version');
    await press('Download URL');
    await press('Create URL');
    assert.ok((await page.request.head(await dialog().getByRole('link').getAttribute('href'))).ok());
  });

  step('everything can be removed again', async () => {
    await logIn(cluster.env.LOGGIA_TOKEN, '/');
    for (const [path, label, within] of [
      ['/settings/limits', 'Remove'], ['/settings/principals/pipeline', 'Disable'], ['/settings/principals/pipeline', 'Delete'],
      ['/galleries/prod/mirrors', 'Remove'], ['/galleries/prod/feeds/golden', 'Delete'], [`${IMAGE}/policies`, 'Turn off'],
      [`${IMAGE}/versions/1.1.0`, 'Remove', 'Signatures'], [IMAGE, 'Remove', 'Channels'],
      ['/galleries/scratch/images/fetched/versions/1.0.0', 'Delete'], ['/galleries/scratch/images/fetched', 'Delete'], ['/galleries/scratch', 'Delete'],
    ]) {
      await open(path);
      await press(label, within && table(within));
      await submit();
    }
    await heading('Galleries');
    assert.deepEqual(await page.locator('tbody a').allTextContents(), ['prod', 'secure']);
    for (const path of ['/limits', '/mirrors', '/feeds', `${IMAGE}/channels`, `${IMAGE}/versions/1.1.0/signatures`]) {
      assert.deepEqual((await cluster.api('GET', path)).value ?? [], [], path);
    }
  });
});
