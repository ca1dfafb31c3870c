// A stopped region is one problem, with its effects inside it, and fails no version.
import assert from 'node:assert/strict';
import { check, cluster, createDisk, createUser, follow, gone, logIn, open, page, row, see, step, story, table } from './story.js';

const IMAGE = '/galleries/prod/images/debian';
const LOW_SPACE = /: low on space, .* free/; // depends on the disk of the machine that runs the test
const problems = () => page.getByRole('region', { name: 'Problems', exact: true });
const effects = (within = problems()) => within.getByRole('group', { name: 'Problems that follow from it' }).first();

story('a stopped region', () => cluster.start(), () => {
  let reader;

  step('its node comes first, and each problem links to its subject', async () => {
    await createDisk('disk.raw', '256K');
    await createDisk('local.raw', '256K');
    await cluster.api('PUT', '/galleries/prod', {}); // waits for a leader
    await cluster.sh(`loggia publish disk.raw prod/debian/1.0.0 --regions west,asia
      loggia publish local.raw prod/local/1.0.0 --regions asia --address ${cluster.address('asia')}
      until loggia doctor | grep -q '3 of 3 voters'; do sleep 1; done`);
    reader = await createUser('reader', (await cluster.api('GET', IMAGE)).id);
    // The leader takes a minute to withdraw the store of a silent node. A node that cannot open it does so at once.
    await cluster.stop();
    await cluster.sh('mv asia/store asia/away');
    for (const region of cluster.regions) await cluster.startAlone(region);
    await cluster.sh(`for i in $(seq 120); do loggia store list | grep -q unavailable && break; sleep 0.5; done
      until [ "$(loggia members | grep -c alive)" = 3 ]; do sleep 0.5; done`);
    await cluster.kill();
    await cluster.until('loggia members | grep asia | grep -qw dead');

    await logIn(cluster.env.LOGGIA_TOKEN, '/');
    await see('the voter in asia is unreachable', problems().locator('> .notice').first());
    await see('2 of 3 voters are alive', effects());
    await see('2 versions with an unavailable replica in asia/main', effects(effects()));
    await see('it has no readable replica', effects(effects()));
    assert.equal(await problems().locator('> .notice', { hasNotText: LOW_SPACE }).count(), 1);
    assert.doesNotMatch(await problems().innerText(), /loggia (members|status)|with errors/);
    await check('outage-overview');
    await follow('asia/main', problems());
    await see('no node serves it', row('asia', table('Stores')));
    await gone(row('west', table('Stores')));
    await follow(new URL(cluster.address('asia')).host, problems());
    await gone(row('west', table('Nodes')));
    await see('unreachable', table('Nodes'));
  });

  step('its replicas are unavailable, and another region serves the version', async () => {
    for (const [path, name] of [[IMAGE, 'Versions'], [`${IMAGE}/versions/1.0.0`, 'Replicas']]) {
      await open(path);
      for (const text of ['Unavailable', 'Served by west', 'no node serves it']) await see(text, table(name));
      assert.doesNotMatch(await table(name).innerText(), /Failed|99%/);
      await check(`outage-${name.toLowerCase()}`);
    }
    await open('/galleries/prod/images/local');
    await see('No region serves it', table('Versions'));
  });

  step('the reader of one image learns of its versions, and of no node', async () => {
    await logIn(reader.token.secret, '/');
    await see('1 version with an unavailable replica in asia/main', problems());
    await see('Other replicas serve', problems());
    assert.doesNotMatch(await problems().innerText(), /prod\/local|voter/);
  });
});
