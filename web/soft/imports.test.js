// The progress of a mirror's import, which stalls halfway until the test lets it continue.
import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { check, cluster, createDisk, follow, gone, logIn, open, page, row, see, step, story, table } from './story.js';

let finish;
const vendor = createServer((request, response) => {
  const disk = readFileSync(join(cluster.dir, 'disk.raw'));
  if (request.url === '/SHA256SUMS') return response.end(`${createHash('sha256').update(disk).digest('hex')}  disk.raw\n`);
  response.writeHead(200, { 'Content-Length': disk.length }).write(disk.subarray(0, disk.length / 2));
  finish = () => response.end(disk.subarray(disk.length / 2));
}).listen(0, '127.0.0.1').unref();
const vendorURL = (path = '') => `http://127.0.0.1:${vendor.address().port}${path}`;

const HALFWAY = /2\.0\sMiB of 4\.0\sMiB/;

cluster.regions = ['west', 'east'];

story('imports', () => cluster.start('--imports-allow', vendorURL()), () => {
  step('every view of an import shows its bytes, also on a node of another region', async () => {
    await createDisk('disk.raw', '4M');
    await cluster.sh(`loggia gallery create prod; loggia image create prod/debian --default-regions west,east
      loggia mirror create prod/debian --url ${vendorURL('/disk.raw')} --checksums ${vendorURL('/SHA256SUMS')} --no-wait`);
    await logIn(cluster.env.LOGGIA_TOKEN, '/galleries/prod/mirrors');
    await see(HALFWAY, row('debian'));
    await check('importing-mirror');
    await open('/');
    await see(HALFWAY, table('Live transfers'));
    await open('/galleries/prod/images/debian');
    await see(HALFWAY, table('Versions'));
    await see('After the import', table('Versions'));
    await check('importing-image');
    await follow(/\.0\.\d+$/, table('Versions'));
    await see('You can leave this page');
    await see(HALFWAY);
    await check('importing-version');
    finish();
    await gone(page.getByRole('progressbar', { name: 'Import progress' }));
    await see('2 of 2');
  });
});
