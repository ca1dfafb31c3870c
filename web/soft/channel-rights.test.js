// A team gives a job one channel, guards another, and keeps its past releases.
import assert from 'node:assert/strict';
import { check, cluster, createDisk, createUser, dialog, logIn, open, page, press, row, see, step, story, submit, table } from './story.js';

const IMAGE = '/galleries/prod/images/debian';
const channel = (name) => row(new RegExp(`^${name}`), table('Channels'));

story('channel-rights', () => cluster.start(), () => {
  step('a channel gets a requirement, and retention spares its releases', async () => {
    await createDisk('disk.raw', '1M');
    await cluster.sh(`loggia gallery create prod; loggia publish disk.raw prod/debian/1.0.0
      loggia channel set prod/debian/dev 1.0.0; loggia channel set prod/debian/stable 1.0.0`);
    await logIn(cluster.env.LOGGIA_TOKEN, IMAGE);
    await press('Move', channel('stable'));
    await dialog().getByText('More options').click();
    assert.match(await submit({ 'From now on, take only what this channel has served': 'dev' }), /--require-channel=dev$/);
    await see('Takes only what dev has served', channel('stable'));

    await open(`${IMAGE}/policies`);
    const periods = 'Spare what a channel has served within';
    await press('Edit retention');
    assert.match(await submit({ 'Delete versions beyond this many': '5', [periods]: 'stable=365d' }), /--keep-released=stable=365d$/);
    await see('stable=365d');
    await press('Edit retention');
    assert.match(await submit({ [periods]: '' }), /--keep-released=stable=0$/);
    assert.equal((await cluster.api('GET', `${IMAGE}/retention`)).policy.keepReleasedSeconds, undefined);
  });

  step('a role on one channel offers only that channel’s moves', async () => {
    const { id, token } = await createUser('job', (await cluster.api('GET', '/galleries/prod')).id, 'Reader');
    await open('/galleries/prod/access');
    await press('Assign role');
    await dialog().getByRole('combobox').selectOption('Channel Promoter');
    await check('assign-on-channel');
    await submit({ Principal: id, 'Only on IMAGE or IMAGE/CHANNEL': 'debian/dev' });
    await see('prod/debian/dev', table('Roles'));

    await logIn(token.secret, IMAGE);
    await see('Move', channel('dev'));
    assert.equal(await page.getByRole('button', { name: 'Move', exact: true }).count(), 1);
  });
});
