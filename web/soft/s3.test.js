// A region whose S3 server stops, refuses the node's key and recovers. The console and the CLI agree at each stage.
import assert from 'node:assert/strict';
import { freeAddress } from './cluster.js';
import { check, cluster, createDisk, follow, gone, logIn, open, page, row, see, seeProblem, step, story, table } from './story.js';

const IMAGE = '/galleries/prod/images/debian';
const SECRET = 'secret-of-the-test';
let endpoint;

async function startS3(secret) {
  await cluster.run('s3', 'versitygw', '--access', 'loggia', '--secret', secret, '--port', endpoint, '--health', '/health', '--quiet',
    'posix', `${cluster.dir}/buckets`);
  await cluster.until(`curl -fs http://${endpoint}/health`);
}

async function startRegion() {
  endpoint = await freeAddress();
  await cluster.sh('mkdir -p buckets/images');
  await startS3(SECRET);
  const s3 = { endpoint: `http://${endpoint}`, insecure: true, bucket: 'images', region: 'us-east-1', access_key: 'loggia', secret_key: SECRET };
  await cluster.startNode('east', { region: 'east', stores: [{ name: 'bucket', kind: 's3', s3 }] });
}

/** Waits until the CLI lists the store in a state, and expects the same state and reason on the Cluster page. */
async function expectStore(state) {
  // A node learns of a failure from its requests.
  await cluster.until(`timeout 5 loggia verify prod/debian/1.0.0 || true; loggia store list | grep -w bucket | grep -qw ${state}`);
  await open('/cluster');
  await see(new RegExp(`^${state}$`), row('bucket', table('Stores')));
  assert.equal(await table('Stores').locator('.badge.ok').count(), Number(state === 'ok'));
  assert.ok(!(await page.locator('body').innerText()).includes(SECRET));
}

story('a failing S3 store', startRegion, () => {
  step('a working bucket is ok', async () => {
    await createDisk('disk.raw', '256K');
    await cluster.sh('loggia publish disk.raw prod/debian/1.0.0');
    await logIn(cluster.env.LOGGIA_TOKEN, IMAGE);
    await see('100%', table('Versions'));
    await expectStore('ok');
  });

  step('without its server, no page says that the version is served', async () => {
    await cluster.kill('s3');
    await expectStore('unavailable');
    await check('s3-cluster');
    await follow('Overview');
    await seeProblem('east/bucket');
    await seeProblem('No region serves prod/debian/1.0.0');
    assert.match(await page.locator('.tiles').innerText(), /Unavailable stores\s+1/);
    await check('s3-overview');
    await open(IMAGE);
    await see('No region serves it', table('Versions'));
    await follow('1.0.0', table('Versions'));
    await see('Unavailable', table('Replicas'));
    await see('1 unavailable');
    assert.match(await page.locator('.tiles > div', { hasText: 'Between regions' }).innerText(), /Transferred\s+0\sB/); // it was uploaded
    await check('s3-version');
  });

  step('a refused key is told from an outage', async () => {
    await startS3('another-secret');
    await expectStore('forbidden');
    await check('s3-forbidden');
  });

  step('an open page shows the recovery', async () => {
    await open(IMAGE);
    await see('Unavailable', table('Versions'));
    await cluster.kill('s3');
    await startS3(SECRET);
    await cluster.until('loggia store list | grep -w bucket | grep -qw ok');
    await gone(table('Versions').getByText('Unavailable'));
    await see('100%', table('Versions'));
    await expectStore('ok');
  });
});
