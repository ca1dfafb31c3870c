// Pages name what they show, agree with the CLI, and fit the screen.
import assert from 'node:assert/strict';
import { check, cluster, createDisk, createUser, follow, heading, logIn, open, page, press, row, see, step, story, table } from './story.js';

const IMAGE = '/galleries/prod/images/debian';
const UUID = /[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}/;
const long = (letter, length = 63) => letter.repeat(length);
const fact = (label) => page.locator('.facts > div', { has: page.getByRole('term').getByText(label, { exact: true }) });
const showsNoId = async (name) => assert.doesNotMatch(await table(name).innerText(), UUID);

cluster.regions = ['west', 'east'];

story('labels', () => cluster.start(), () => {
  step('a host that follows a missing channel waits, and its error is not called resolved', async () => {
    await createDisk('disk.raw', '256K');
    await cluster.api('PUT', '/galleries/prod', {}); // waits for a leader
    await cluster.sh('for v in 1.0.0 1.1.0; do loggia publish disk.raw prod/debian/$v --regions west,east; done');
    const { token } = await cluster.api('POST', '/hosts', { name: 'berlin-1', scope: ['prod'] });
    const image = { follow: 'prod/debian/stabel', driver: 'directory', lastError: 'the channel does not exist', errorTime: new Date() };
    const report = { machine: 'machine', session: 'session', sequence: 1, connection: { addresses: [] }, images: [image] };
    await cluster.api('POST', '/agent/sync', { report }, { token });
    await cluster.until("loggia host list | grep -q 'nothing is released for it'");
    await logIn(cluster.env.LOGGIA_TOKEN, '/hosts');
    await see('Waiting for a release', row('berlin-1'));
    await follow('berlin-1');
    for (const text of ['Nothing is released for it', image.lastError]) await see(text, table('Images'));
    assert.doesNotMatch(await table('Images').innerText(), /Resolved|Updating/);
    await check('host-waiting');
  });

  step('a lock is shown where it applies', async () => {
    await cluster.sh('loggia lock create keep prod/debian/1.0.0');
    await open(IMAGE);
    await see('On 1 of 2 versions', fact('Locks'));
    assert.equal(await row('locked').count(), 1);
    await cluster.sh('loggia lock create all prod');
    await see('CanNotDelete', fact('Locks'));
    assert.equal(await row('locked').count(), 2);
  });

  step('an address may name its subscription', async () => {
    await cluster.sh('loggia feed create golden --gallery prod');
    await open('/galleries/prod/feeds?subscription=default');
    await see('golden', table('Feeds'));
    await open('/galleries?subscription=defualt');
    await see('You have no subscription named “defualt”');
  });

  step('roles name their subscription, and namesakes differ', async () => {
    const { tenant, subscription } = await cluster.api('GET', '/status');
    const lab = await cluster.api('POST', '/acl/subscriptions', { name: 'lab', tenant });
    const first = await createUser('ci', `/subscriptions/${subscription}`);
    const second = await createUser('ci', `/subscriptions/${subscription}`);
    await cluster.api('POST', '/acl/assignments', { principal: first.id, role: 'Reader', scope: `/subscriptions/${lab.id}` });
    await cluster.sh(`loggia acl principal create builders --kind group; loggia acl group add builders ${first.id}
      loggia acl principal disable ${second.id}; loggia share add prod --subscription-ids lab`);
    const [one, other] = [first, second].map(({ id }) => `ci (${id.slice(0, 8)})`);

    await open('/galleries/prod/access');
    for (const text of [one, other]) await see(text, table('Roles'));
    await see('lab', table('Recipients'));
    await Promise.all(['Roles', 'Recipients'].map(showsNoId));
    await check('access-names');
    for (const command of ['role assignments', 'principal show builders']) assert.ok((await cluster.sh(`loggia acl ${command}`)).includes(one), command);
    await open('/settings/tokens');
    await see('principal disabled', row(other));
    assert.equal(await row('principal disabled').count(), 1);
    assert.match(await cluster.sh(`loggia token list | grep ${second.token.id}`), /principal disabled/);
    await check('tokens');
    await follow('Principals');
    await follow('builders');
    await follow(one, table('Members'));
    for (const name of ['default', 'lab']) await see(`Subscription ${name}`, table('Roles'));
    await check('principal');
  });

  step('the catalog opens with a shared image that only a channel releases', async () => {
    const { id: tenant } = await cluster.api('POST', '/acl/tenants', { name: 'partner' });
    const { id: subscription } = await cluster.api('POST', '/acl/subscriptions', { name: 'apps', tenant });
    const { id } = await cluster.api('POST', '/acl/principals', { kind: 'ServicePrincipal', name: 'consumer', tenant });
    await cluster.api('POST', '/acl/assignments', { principal: id, role: 'Reader', scope: `/subscriptions/${subscription}` });
    const { secret } = await cluster.api('POST', '/tokens', { name: 'consumer', principal: id });
    await cluster.sh(`loggia publish disk.raw vendor/router/2.0.0 --regions west,east --exclude-from-latest
      loggia channel set vendor/router/stable 2.0.0; loggia share add vendor --tenant-ids ${tenant}`);
    assert.match(await cluster.sh(`LOGGIA_TOKEN=${secret} loggia share list`), /router\/Versions\/2\.0\.0 +stable/);
    await logIn(secret, '/catalog');
    await see('stable 2.0.0');
    assert.doesNotMatch(await page.locator('main').innerText(), /latest/);
    await check('catalog-shared');
    await cluster.sh(`mkdir pulled; cd pulled; LOGGIA_TOKEN=${secret} ${await page.locator('code').textContent()}; cmp disk.raw ../disk.raw`);
  });

  step('a refused page is not requested again, and notices the end of its session', async () => {
    for (const [path, route, text] of [['/activity', '/v1/activity', 'needs a role'], ['/hosts', '/v1/hosts', 'Your roles do not cover this']]) {
      const { token } = await createUser(`nobody${path.slice(1)}`);
      await logIn(token.secret, path);
      await see(text);
      const requested = [];
      const record = (request) => requested.push(request.url());
      page.on('request', record);
      await page.waitForRequest(/acl\/me/);
      await cluster.api('DELETE', `/tokens/${token.id}`);
      await see('Your session has ended');
      page.off('request', record);
      assert.deepEqual(requested.filter((url) => url.includes(route)), []);
    }
  });

  step('tables fit with the longest names, and events are in the order of their times', async () => {
    const [gallery, image, channel, host] = [long('g', 80), long('i', 80), long('c', 32), long('h')];
    const { token } = await createUser(long('p', 120), '/', 'Owner');
    await cluster.sh(`export LOGGIA_TOKEN=${token.secret}
      loggia publish disk.raw ${gallery}/${image}/2147483647.2147483647.2147483647 --regions west,east --tag ${long('k')}=${long('v')}
      loggia pull ${gallery}/${image}/latest -o long.raw
      loggia channel set ${gallery}/${image}/${channel} 2147483647.2147483647.2147483647
      loggia feed create ${long('f')} --gallery ${gallery} --image ${image}
      loggia lock create ${long('l', 90)} ${gallery}/${image} --notes ${long('n', 200)}`);
    await cluster.api('POST', '/hosts', { name: host, scope: [gallery], labels: { [long('k')]: long('v') } });
    await cluster.until("loggia activity --category DataAccess | grep -q iiii"); // logged after the changes that followed it
    await logIn(cluster.env.LOGGIA_TOKEN, '/');
    const path = `/galleries/${gallery}`;
    for (const [name, address] of Object.entries({
      overview: '/', galleries: '/galleries', gallery: path, access: `${path}/access`, feeds: `${path}/feeds`, image: `${path}/images/${image}`,
      version: `${path}/images/${image}/versions/latest`, hosts: '/hosts', usage: '/usage', search: '/search?q=iii', principals: '/settings',
      tokens: '/settings/tokens', activity: '/activity',
    })) {
      await open(address);
      await page.locator('table').first().waitFor();
      await check(`long-${name}`);
    }
    const times = await table('Events').locator('th time').evaluateAll((all) => all.map(({ dateTime }) => Date.parse(dateTime)));
    assert.deepEqual(times, times.toSorted((a, b) => b - a));
  });

  step('a phone has the sections in a menu', async () => {
    await page.setViewportSize({ width: 360, height: 740 });
    await press('Menu');
    await page.getByRole('button', { name: 'Log out' }).waitFor();
    await follow('Hosts');
    await heading('Hosts');
    await page.getByRole('navigation', { name: 'Sections' }).waitFor({ state: 'hidden' });
  });
});
