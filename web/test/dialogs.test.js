// Every dialog: its preview is the CLI's dry run, it sends the request that it has previewed, and that has the effect.
import assert from 'node:assert/strict';
import { createReadStream } from 'node:fs';
import { createServer } from 'node:http';
import { basename, join } from 'node:path';
import {
  check, chooseFile, cluster, createDisk, dialog, fill, logIn, open, page, press, preview, row, see, step, story, table, tick,
} from './story.js';
import { dialogsWithoutStep, readPreview, submitButton, traceDialogs, walk } from './walk.js';

const GALLERY = '/galleries/prod';
const IMAGE = `${GALLERY}/images/debian`;
const ACCESS = `${GALLERY}/access`;
const ROLLOUT = `${IMAGE}/channels/stable/rollout`;
const OWN_DRY_RUN = 'the command has a dry run of its own, which reads the source';
const ONLY_NEW = 'the command would change the existing resource';

const vendor = createServer((request, response) => createReadStream(join(cluster.dir, basename(request.url)))
  .on('error', () => response.writeHead(404).end()).pipe(response)).listen(0, '127.0.0.1').unref();
const vendorURL = (path = '') => `http://127.0.0.1:${vendor.address().port}${path}`;

const version = (name) => `${IMAGE}/versions/${name}`;
const get = (path) => cluster.api('GET', path);
const all = async (path) => (await get(path)).value ?? [];
const names = async (path) => (await all(path)).map(({ name }) => name);
const missing = (path) => assert.rejects(get(path), /: 404 /);
const served = async () => Object.fromEntries((await get(`${IMAGE}/channels/stable`)).regions.map((region) => [region.name, region.version]));
const targets = async (name) => (await get(version(name))).targetRegions.map((target) => `${target.name}=${target.regionalReplicaCount}`).sort();
const choose = (label, option) => dialog().getByRole('combobox', { name: label }).selectOption(option);
const stable = () => row('stable', table('Channels'));
const publish = (...numbers) => cluster.sh(numbers.map((name) => `loggia publish disk.raw prod/debian/${name} --regions west,east,asia`).join('\n'));

async function until(condition) {
  for (let tries = 0; !await condition(); tries++) {
    assert.ok(tries < 1200, `never true: ${condition}`);
    await page.waitForTimeout(100);
  }
}

story('dialogs', () => cluster.start('--imports-allow', vendorURL()), () => {
  step('galleries and images', async () => {
    await traceDialogs();
    await logIn(cluster.env.LOGGIA_TOKEN, '/');
    await walk('/galleries', 'New gallery', { form: { Name: 'no spaces' }, refused: /1 to 80 letters/ });
    assert.ok(await dialog().getByLabel('For how many days').isDisabled());
    await walk('', '', { form: { Name: 'prod' }, says: /prod/ });
    await walk('/galleries', 'New gallery', { form: { Name: 'prod' }, refused: /exists/, noCLI: ONLY_NEW });
    await walk(GALLERY, 'Edit', { prepare: () => tick('restorable'), says: /restorable/ });
    assert.equal((await get(GALLERY)).softDelete, true);
    await walk(GALLERY, 'New image', { form: { Name: 'debian' }, says: /prod\/debian/ });
    await walk(IMAGE, 'Edit', { form: { Description: 'Debian 12' }, says: /description/i });
    await walk(`${IMAGE}/policies`, 'Edit defaults', { prepare: async () => { for (const name of cluster.regions) await tick(name); } });
    const { description, defaultRegions } = await get(IMAGE);
    assert.deepEqual([description, defaultRegions.length], ['Debian 12', 3]);
  });

  step('an upload skips a soft-deleted number, and takes that of a failed import', async () => {
    await createDisk('disk.raw', '256K');
    const upload = { prepare: () => chooseFile('disk.raw'), noCLI: OWN_DRY_RUN };
    await walk(IMAGE, 'Upload file', { ...upload, says: /prod\/debian\/1\.0\.0/ });
    await cluster.sh('loggia publish disk.raw prod/debian/1.0.1; loggia version delete prod/debian/1.0.1');
    await walk(IMAGE, 'Upload file', { ...upload, form: { Version: '1.0.1' }, refused: /deleted/ });
    await open(IMAGE);
    await press('Upload file');
    assert.equal(await dialog().getByLabel('Version', { exact: true }).inputValue(), '1.0.2');

    for (const name of ['1.1.0', '1.2.0']) {
      await cluster.api('PUT', version(name), { imports: [{ lun: -1, uri: vendorURL('/absent.raw') }] });
      await until(async () => (await get(version(name))).imports[0].reason);
    }
    await walk(IMAGE, 'Import URL', { form: { URL: vendorURL('/disk.raw'), Version: '1.1.0' }, says: /1\.1\.0/, noCLI: OWN_DRY_RUN });
    await see('Started: Import');
    await walk(IMAGE, 'Upload file', { ...upload, form: { Version: '1.2.0' }, says: /1\.2\.0/ });
    await cluster.sh('for v in 1.0.0 1.1.0 1.2.0; do loggia wait prod/debian/$v; loggia pull prod/debian/$v -o $v.raw; cmp $v.raw disk.raw; done');
  });

  step('a staged channel moves back only where the preview says', async () => {
    await walk(version('1.0.0'), 'Promote', { says: /stable/ });
    await cluster.sh('loggia channel set prod/debian/beta 1.0.0');
    await walk(IMAGE, 'Move', { within: stable(), form: { Version: '1.1.0' }, says: /1\.1\.0/ });
    await walk(IMAGE, 'Move', { within: stable(), form: { Version: '1.2.0' }, prepare: () => tick('west'), says: /west/, omits: /east|asia/ });
    assert.deepEqual(await served(), { asia: '1.1.0', east: '1.1.0', west: '1.2.0' });
    await walk(IMAGE, 'Roll back', { within: stable(), says: /west/, omits: /east|asia/ });
    assert.deepEqual(await served(), { asia: '1.1.0', east: '1.1.0', west: '1.1.0' });
    await walk(IMAGE, 'Roll back', { within: stable(), prepare: () => tick('east'), says: /east/, omits: /west|asia/ });
    assert.deepEqual(await served(), { asia: '1.1.0', east: '1.0.0', west: '1.1.0' });
    await walk(IMAGE, 'Roll back', { within: stable(), prepare: () => tick('east'), refused: /earlier|previous/ });
    await walk(IMAGE, 'Remove', { within: row('beta', table('Channels')), says: /beta/ });
    assert.deepEqual(await names(`${IMAGE}/channels`), ['stable']);
    await cluster.sh('loggia channel set prod/debian/stable 1.1.0');
  });

  step('a version is edited, revoked, deleted, restored and purged', async () => {
    await walk(version('1.2.0'), 'Edit', { form: { Tags: 'team=web, shop' }, says: /tag/i });
    await walk(version('1.2.0'), 'Exclude from latest', { says: /latest.*1\.1\.0/ });
    assert.deepEqual([(await get(version('1.2.0'))).tags, (await get(version('latest'))).name], [{ team: 'web, shop' }, '1.1.0']);
    await walk(version('1.2.0'), 'Download URL', { says: /URL/ });
    assert.ok((await page.request.head(await dialog().getByRole('link').getAttribute('href'))).ok());
    await cluster.sh('openssl genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-256 -out key.pem; loggia sign prod/debian/1.2.0 --key key.pem');
    await walk(version('1.2.0'), 'Remove', { within: table('Signatures'), says: /signature/ });
    assert.deepEqual(await all(`${version('1.2.0')}/signatures`), []);

    await walk(version('1.1.0'), 'Revoke', { form: { Reason: 'broken' }, says: /stable.*1\.0\.0/ });
    assert.deepEqual(await served(), { asia: '1.0.0', east: '1.0.0', west: '1.0.0' });
    await walk(IMAGE, 'Move', { form: { Version: '1.1.0' }, refused: /revoked/ });
    await walk(version('1.1.0'), 'Undo revocation', { says: /1\.1\.0/ });
    assert.equal((await served()).west, '1.1.0');

    await walk(version('1.0.0'), 'Delete', { says: [/roll/, /restor/] });
    await missing(version('1.0.0'));
    await walk(IMAGE, 'Restore', { within: row('1.0.0', table('Deleted versions')), says: /1\.0\.0/ });
    await walk(IMAGE, 'Purge', { says: /1\.0\.1/ });
    assert.deepEqual([await names(`${IMAGE}/versions`), await names(`${IMAGE}/deleted-versions`)], [['1.0.0', '1.1.0', '1.2.0'], []]);
  });

  step('regions: a second replica, an unticked region and a paused one', async () => {
    await walk(version('1.1.0'), 'Edit regions', { form: { 'Replicas in east': '2' }, says: /east/, omits: /no version/ });
    assert.deepEqual(await targets('1.1.0'), ['asia=1', 'east=2', 'west=1']);
    const untick = () => dialog().getByRole('checkbox', { name: 'asia' }).uncheck();
    await walk(version('1.0.0'), 'Edit regions', { prepare: untick, refused: /asia/ });
    assert.ok(await dialog().getByLabel('Replicas in asia').isDisabled());
    await walk('', '', { prepare: () => tick('Allow removal'), says: /asia/ });
    assert.deepEqual(await targets('1.0.0'), ['east=1', 'west=1']);

    await createDisk('large.raw', '8M');
    await cluster.sh('loggia limit set 70kB/s --to asia; loggia publish large.raw prod/debian/1.3.0 --regions west,asia --wait none');
    const paused = async () => (await get(`${version('1.3.0')}/status`)).regions.filter(({ replicas }) => replicas[0].paused).map(({ region }) => region);
    await walk(version('1.3.0'), 'Pause', { prepare: () => choose('Region', 'asia'), says: /asia/ });
    assert.deepEqual(await paused(), ['asia']);
    await walk(IMAGE, 'Move', { form: { Version: '1.3.0' }, prepare: () => tick('asia'), says: /asia/ });
    assert.equal((await served()).asia, '1.1.0');
    await walk(IMAGE, 'Roll back', { says: /1\.3\.0/ });
    assert.equal((await get(`${IMAGE}/channels/stable`)).regions.some(({ pending }) => pending), false);
    await walk(version('1.3.0'), 'Resume', { says: /asia/ });
    assert.deepEqual(await paused(), []);

    await cluster.sh('loggia pause --region asia');
    await walk(version('1.0.0'), 'Edit regions', { prepare: () => tick('asia'), says: /paused/, omits: /no version/ });
    assert.deepEqual(await targets('1.0.0'), ['asia=1', 'east=1', 'west=1']);
    await cluster.sh('loggia resume --region asia');
  });

  step('a limit is replaced only with consent', async () => {
    const limit = { form: { Rate: '2MB/s' }, prepare: () => choose('To', 'asia') };
    await walk('/settings/limits', 'New limit', { ...limit, refused: /70 kB\/s/, noCLI: ONLY_NEW });
    await walk('', '', { prepare: () => tick('Replace'), says: /70 kB\/s/ });
    assert.deepEqual((await all('/limits')).map(({ rate }) => rate), ['2 MB/s']);
    await walk('/settings/limits', 'Remove', { says: /asia/ });
    assert.deepEqual(await all('/limits'), []);
    await cluster.sh('loggia wait prod/debian/1.3.0; loggia wait prod/debian/1.0.0');
  });

  step('a lock is named before the click, also in a bulk deletion', async () => {
    await walk(ACCESS, 'Add lock', { form: { Name: 'freeze' }, prepare: () => choose('Level', 'ReadOnly'), says: /freeze/ });
    await walk(version('1.2.0'), 'Delete', { refused: /lock/ });
    await check('refused-by-lock');
    await walk(version('1.2.0'), 'Edit regions', { form: { 'Replicas in east': '2' }, refused: /lock/, omits: /no version/ });
    await walk(ACCESS, 'Remove', { within: row('freeze'), says: /freeze/ });

    await publish('2.0.0', '2.1.0');
    await cluster.sh('loggia lock create keep prod/debian/1.2.0 --level CanNotDelete');
    await open(IMAGE);
    for (const name of ['1.2.0', '2.0.0', '2.1.0']) await page.getByLabel(`Select ${name}`).check();
    await walk('', 'Delete 3 selected', { says: [/lock/, /from 2\.1\.0 to/], omits: /to 2\.0\.0/, noCLI: 'the command is a loop' });
    await see('Deleted 2, kept 1');
    assert.deepEqual(await names(`${IMAGE}/versions`), ['1.0.0', '1.1.0', '1.2.0', '1.3.0']);
    await cluster.sh('loggia lock delete keep prod/debian/1.2.0');
  });

  step('only the preview of the present form enables the button', async () => {
    const held = [];
    await open(version('1.2.0'));
    await page.route('**/dry-runs*', (route) => held.push(route));
    await press('Edit');
    await until(() => held.length === 1);
    await fill({ Tags: 'a=b' });
    await until(() => held.length === 2);
    await Promise.all([page.waitForEvent('requestfinished', (request) => request === held[0].request()), held[0].continue()]);
    await dialog().getByLabel('End of life (UTC)').press('Enter');
    assert.ok(await submitButton().isDisabled());
    await held[1].abort();
    await see('The node does not respond.', preview());
    assert.ok(await submitButton().isDisabled());
    await page.unroute('**/dry-runs*');
    await press('Check again');
    await readPreview();
    assert.ok(await submitButton().isEnabled());
    assert.deepEqual((await get(version('1.2.0'))).tags, { team: 'web, shop' });
  });

  step('a loss that arises while the dialog is open stops the click', async () => {
    await open(version('1.2.0'));
    await press('Delete');
    await readPreview();
    await cluster.sh('loggia channel set prod/debian/beta 1.2.0; loggia channel set prod/debian/beta 1.1.0');
    await submitButton().click();
    await see('The preview has changed');
    await see(/beta/, preview());
    await get(version('1.2.0'));
    await cluster.sh('loggia channel delete prod/debian/beta');
  });

  step('retention deletes what it has named, and spares that version once it is restored', async () => {
    const image = '/galleries/ci/images/nightly';
    await cluster.sh('loggia gallery create ci --soft-delete; for v in 1 2 3; do loggia publish disk.raw ci/nightly/$v.0.0; done');
    await walk(`${image}/policies`, 'Edit retention', { form: { beyond: '2' }, says: /delete 1\.0\.0 \(/ });
    await until(async () => (await names(`${image}/deleted-versions`)).includes('1.0.0'));
    await walk(image, 'Restore', { says: /1\.0\.0/, omits: /retention/ });
    assert.deepEqual((await get(`${image}/retention`)).versions.map(({ action }) => action), ['keep', 'keep', 'keep']);
    await walk(`${image}/policies`, 'Turn off', { says: /retention/ });
    assert.equal((await get(`${image}/retention`)).policy.maxVersions, 0);
  });

  step('hosts and rollouts', async () => {
    await cluster.sh('loggia channel set prod/debian/stable 1.1.0');
    const tokens = {};
    for (const name of ['first', 'second']) {
      tokens[name] = (await cluster.api('POST', '/hosts', { name, scope: ['prod'], labels: { ring: name } })).token;
    }
    let sequence = 0;
    const report = (name, current) => cluster.api('POST', '/agent/sync', { report: { machine: name, session: name, sequence: ++sequence,
      connection: { addresses: [] }, images: [{ follow: 'prod/debian/stable', driver: 'libvirt', current, versions: [{ version: current }] }],
    } }, { token: tokens[name] });
    await Promise.all(['first', 'second'].map((name) => report(name, '1.1.0')));
    await until(async () => (await get('/hosts')).counts.ready === 2);

    await walk('/hosts', 'Add host', { form: { 'Name': 'first', 'May read': 'prod' }, refused: /already exists/ });
    await walk('', '', { form: { Name: 'third', Region: 'east', Channel: 'Stable 1' }, refused: /Stable 1/ });
    await fill({ Channel: 'stabel' });
    await see('No image that the host may read has the channel stabel', preview());
    await walk('', '', { form: { Channel: 'stable' }, says: /token/, omits: /No image/ });
    assert.equal((await all('/host-join-tokens')).length, 1);

    const state = async () => (await get(ROLLOUT)).state;
    await walk(IMAGE, 'Move', { says: /ring=first/, prepare: async () => {
      await tick('in waves');
      await dialog().getByLabel('Waves', { exact: true }).fill('ring=first,ring=second,100%');
      await fill({ Version: '1.2.0', Soak: '1d' });
    } });
    await walk(ROLLOUT, 'Pause', { says: /1\.2\.0/ });
    assert.equal(await state(), 'paused');
    await walk(ROLLOUT, 'Resume', { says: /1\.2\.0/ });
    assert.equal(await state(), 'running');
    await report('first', '1.2.0');
    await until(async () => (await get(ROLLOUT)).soakEnd);
    await walk(ROLLOUT, 'Promote', { says: /Wave 2.*now update 1 host: second/ });
    await until(async () => (await get(ROLLOUT)).wave === 2);
    await walk(ROLLOUT, 'Abort', { says: /1\.2\.0/ });
    assert.equal(await state(), 'aborted');

    const host = '/hosts/second';
    await walk(host, 'Edit labels', { form: { Labels: 'site=graz' }, says: /label/i });
    await walk(host, 'Pin', { form: { Version: '1.1.0' }, says: /1\.1\.0/ });
    const { labels, pins } = await get(host);
    assert.deepEqual([labels, pins], [{ site: 'graz' }, { 'prod/debian': '1.1.0' }]);
    await walk(host, 'Unpin', { says: /prod\/debian/ });
    assert.equal((await get(host)).pins, undefined);
    await cluster.api('POST', '/agent/sync', { report: { machine: 'second', session: 'second', sequence: ++sequence, connection: { addresses: [] },
      images: [{ follow: 'prod/debian/stable', driver: 'libvirt', target: '1.1.0', error: 'disk full' }] } }, { token: tokens.second });
    await walk(host, 'Retry', { says: /second/ });
    await see('Retried', table('Recent events'));
    await walk(host, 'Delete', { says: /second/ });
    await missing(host);
  });

  step('principals, roles, credentials and tokens', async () => {
    const job = '/settings/principals/job';
    await cluster.sh('loggia acl principal create builders --kind group');
    await walk('/settings', 'New principal', { form: { Name: 'job' }, says: /job/ });
    const { id } = await get('/acl/principals/job');
    const scopes = async () => (await all(`/acl/assignments?principal=${id}`)).map(({ scope }) => scope.split('/galleries/')[1]).sort();
    await walk(job, 'Assign role', { form: { Scope: 'prod/debian/stable' }, says: /prod\/debian\/stable/ });
    await walk(ACCESS, 'Assign role', { form: { 'Principal': id, 'Only on': 'debian/1.1.0' }, says: /prod\/debian\/1\.1\.0/ });
    assert.deepEqual(await scopes(), ['prod/images/debian/channels/stable', 'prod/images/debian/versions/1.1.0']);
    await walk(job, 'Assign role', { form: { Scope: 'prod/debian/stable/more' }, refused: /scope/ });
    await walk(job, 'Remove', { within: row('1.1.0', table('Roles')), says: [/job/, /1\.1\.0/] });
    assert.deepEqual(await scopes(), ['prod/images/debian/channels/stable']);

    const credentials = `/acl/principals/${id}/federated-credentials`;
    const credential = { form: { Name: 'main', Issuer: 'https://127.0.0.1:1', Subject: 'repo:main' } };
    const owned = async () => {
      const { groups = [], secrets = [] } = await get(`/acl/principals/${id}`);
      return [groups.length, secrets.length, (await all(credentials)).length];
    };
    await walk(job, 'Add to group', { says: /builders/ });
    await walk(job, 'New secret', { says: /job/ });
    await walk(job, 'Add credential', { ...credential, says: /main/ });
    await walk(job, 'Add credential', { ...credential, refused: /already has/, noCLI: ONLY_NEW });
    assert.deepEqual(await owned(), [1, 1, 1]);
    for (const name of ['Groups', 'Client secrets', 'Federated credentials']) await walk(job, 'Remove', { within: table(name), says: /job/ });
    assert.deepEqual(await owned(), [0, 0, 0]);

    await walk('/settings/tokens', 'New token', { form: { Name: 'nightly' }, prepare: () => choose('Acts as', id), says: /nightly/ });
    assert.ok((await names('/tokens')).includes('nightly'));
    await walk('/settings/tokens', 'Revoke', { within: row('nightly'), says: /nightly/ });
    assert.ok(!(await names('/tokens')).includes('nightly'));
    await walk('/settings/tokens', 'Revoke', { within: row('Operator'), refused: /last|only/ });
    await walk(job, 'Disable', { says: /job/ });
    assert.equal((await get('/acl/principals/job')).disabled, true);
    await walk(job, 'Delete', { says: /job/ });
    await missing('/acl/principals/job');
  });

  step('a second tenant gets what is shared with its name or id, and sees only its own', async () => {
    const { id: tenant } = await cluster.api('POST', '/acl/tenants', { name: 'partner' });
    const { id: subscription } = await cluster.api('POST', '/acl/subscriptions', { name: 'apps', tenant });
    const { id } = await cluster.api('POST', '/acl/principals', { kind: 'ServicePrincipal', name: 'consumer', tenant });
    await cluster.api('POST', '/acl/assignments', { principal: id, role: 'Owner', scope: `/subscriptions/${subscription}` });
    const { secret: token } = await cluster.api('POST', '/tokens', { name: 'consumer', principal: id });
    const catalog = async (kind) => (await cluster.api('GET', `/catalog/${kind}`, undefined, { token })).value?.map(({ name }) => name) ?? [];
    const recipient = (text) => ({ form: { 'Subscription or tenant': text } });

    await walk(ACCESS, 'Share', { ...recipient('nobody'), refused: /nobody/ });
    await walk('', '', { ...recipient(tenant), says: /tenant partner/ });
    assert.deepEqual(await catalog('shared'), ['debian']);
    await walk(ACCESS, 'Remove', { within: table('Recipients'), says: /partner/ });
    assert.deepEqual(await catalog('shared'), []);
    await walk(ACCESS, 'Share', { ...recipient('partner'), says: /tenant partner/ });
    assert.deepEqual(await catalog('shared'), ['debian']);
    await walk(ACCESS, 'Stop sharing', { says: /partner/ });
    assert.deepEqual(await catalog('shared'), []);
    await walk(ACCESS, 'Make public', { says: /prod/,
      form: { prefix: 'contoso', email: 'images@example.org', Publisher: 'https://example.org', Legal: 'None' } });
    assert.deepEqual(await catalog('community'), ['debian']);

    await logIn(token, '/');
    await walk('/catalog?kind=community', 'Report', { form: { Details: 'Contains a miner' }, says: /report/i, token });
    assert.match(await cluster.sh('loggia community reports'), /Contains a miner/);
    await walk('/galleries', 'New gallery', { form: { Name: 'prod' }, says: /prod/, token });
    await walk(GALLERY, 'Delete', { says: /prod/, omits: /debian|contoso/, token });
    await get(IMAGE);
    await logIn(cluster.env.LOGGIA_TOKEN, '/');
  });

  step('feeds and mirrors, and an image that takes them with it', async () => {
    const [mirrors, feed, image] = [`${GALLERY}/mirrors`, `${GALLERY}/feeds/golden`, `${GALLERY}/images/upstream`];
    await cluster.sh('sha256sum disk.raw >SHA256SUMS');
    await walk(mirrors, 'Mirror into a new image', { form: { Name: 'upstream' } });
    await walk('', '', { form: { 'disk image': vendorURL('/disk.raw'), 'checksum list': vendorURL('/SHA256SUMS') }, noCLI: OWN_DRY_RUN });
    await see('current', row('upstream'));
    const { checked } = await get(`${image}/mirror`);
    await walk(mirrors, 'Check now', { says: /upstream/ });
    await until(async () => (await get(`${image}/mirror`)).checked !== checked);
    await walk(mirrors, 'Remove', { says: /upstream/ });
    await missing(`${image}/mirror`);

    await walk(`${GALLERY}/feeds`, 'New feed', { form: { Name: 'golden' }, says: /golden/ });
    const { secret } = await get('/feeds/golden');
    await walk(feed, 'Rotate secret', { says: /golden/ });
    assert.notEqual((await get('/feeds/golden')).secret, secret);
    await walk(feed, 'Delete', { says: /golden/ });
    await missing('/feeds/golden');

    const [imported] = await names(`${image}/versions`);
    await walk(image, 'Delete', { refused: /version/ });
    await cluster.sh(`loggia feed create vendor --gallery prod --image upstream; loggia version delete prod/upstream/${imported}
      loggia gallery update prod --soft-delete=false`);
    await walk(image, 'Delete', { says: [/vendor/, new RegExp(imported)] });
    await Promise.all([image, '/feeds/vendor'].map(missing));
  });

  step('every dialog has a step', () => assert.deepEqual(dialogsWithoutStep(), []));
});
