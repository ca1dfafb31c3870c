// Views stay short in a large cluster. With 16 regions, every list is already summarized or paged.
import assert from 'node:assert/strict';
import { check, cluster, createDisk, dialog, follow, gone, open, page, press, row, see, step, story, submit, table } from './story.js';

const COUNT = 16;
const IMAGE = '/galleries/prod/images/debian';
const MAX_ROWS = 15;

cluster.regions.push(...Array.from({ length: COUNT - 3 }, (_, i) => `site${String(i + 1).padStart(2, '0')}`));

story(`${COUNT} regions`, () => cluster.start(), () => {
  step('the regions that need attention stand out', async () => {
    await createDisk('disk.raw', '256K');
    await createDisk('next.raw', '4M');
    await cluster.api('PUT', '/galleries/prod', {}); // waits for a leader
    await cluster.sh(`loggia publish disk.raw prod/debian/1.0.0 --regions ${cluster.regions}
      loggia channel set prod/debian/stable 1.0.0
      loggia limit set 70kB/s --to site07
      loggia publish next.raw prod/debian/1.1.0 --regions ${cluster.regions} --wait none
      loggia pause prod/debian/1.1.0 --region site07`);
    await page.goto(cluster.loginLink);
    await open(IMAGE, 'west');
    await see(`Complete in ${COUNT} regions`, row('1.0.0', table('Versions')));
    await see(`${COUNT - 1} of ${COUNT} regions complete`);
    await see('in site07', row('1.1.0'));

    await press('Move');
    await dialog().getByLabel('Filter').fill('site0');
    await press('Select shown');
    await see('In site07, channel prod/debian/stable will move to 1.1.0 once that has arrived', dialog());
    await check('many-promote');
    await submit();
    await see('Moves to 1.1.0 when it is complete in site07');
    await check('many-image');

    await follow('1.1.0', table('Versions'));
    await see('site07', table('Replicas').locator('tbody tr').first());
    assert.equal(await row('', table('Replicas')).count(), MAX_ROWS);
    await check('many-version');
  });

  step('long lists are paged and can be searched', async () => {
    await follow('Overview');
    await see('site07', table('Live transfers'));
    await see('Moves to 1.1.0 in 1 region', row('stable', table('Releases')));
    assert.equal(await row('', table('Live transfers')).count(), 1);
    await check('many-overview');
    await follow('Cluster');
    await table('Nodes').waitFor();
    assert.deepEqual(await Promise.all(['Stores', 'Nodes'].map((name) => row('', table(name)).count())), [MAX_ROWS, MAX_ROWS]);
    await see('of image data', table('Stores'));
    await see('up', table('Links'));
    assert.equal(await row('', table('Links')).count(), MAX_ROWS);
    await check('many-cluster');
    await page.getByLabel('Search nodes').fill('site13');
    await gone(row('west', table('Nodes')));
    await see('site13', table('Nodes'));
    await open('/cluster?nodes=site12', 'west');
    await see('site12', table('Nodes'));
    await follow('Usage');
    await table('Quotas').waitFor();
    assert.equal(await table('Quotas').getByRole('columnheader').count(), 2);
  });
});
