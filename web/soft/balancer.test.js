// The console behind each load balancer of the manual. Only the addresses and paths of a configuration are replaced.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { freeAddress } from './cluster.js';
import { cluster, createDisk, dialog, follow, heading, page, press, row, see, step, story, submit, table } from './story.js';

const NAME = 'gallery.example.org';
const NODES = ['a', 'b', 'c'];
const manual = readFileSync(new URL('../../docs/operations/scaling.md', import.meta.url), 'utf8');
const configurations = [...manual.matchAll(/```(nginx|haproxy)\n(.*?)```/gs)];
assert.equal(configurations.length, 3);

let listen;
const origin = () => `https://${NAME}:${listen.split(':')[1]}`;

async function startRegion() {
  listen = await freeAddress();
  for (const node of NODES) {
    await cluster.startNode(node, {
      region: 'west', hosts: [NAME], trusted_proxies: ['127.0.0.1'],
      stores: [{ name: 'main', kind: 'filesystem', path: join(cluster.dir, 'store'), reserve: '1MiB' }],
    });
  }
  await cluster.until("loggia doctor | grep -q '3 of 3 voters'");
  await cluster.addIssuer(origin());
  await createDisk('disk.raw', '2M'); // more than nginx accepts by default
  await cluster.sh(`loggia publish disk.raw prod/debian/0.1.0
    loggia feed create golden --gallery prod
    loggia acl principal create builders --kind group --issuer corp --subject builders
    loggia acl role assign Contributor builders --scope prod
    loggia operator ca export >ca.crt
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout fullchain.pem.key -out fullchain.pem \
      -subj /CN=balancer -addext subjectAltName=DNS:${NAME}
    echo 'resolve = ${new URL(origin()).host}:127.0.0.1' >.curlrc`);
}

async function startBalancer(program, documented) {
  let text = documented.replaceAll('192.0.2.1:443', listen).replaceAll(/\/etc\/(ssl\/gallery|loggia)/g, cluster.dir)
    .replaceAll(/192\.0\.2\.1(\d):7443/g, (_, n) => new URL(cluster.address(NODES[n - 1])).host);
  if (program === 'nginx') { // the manual's file is included by nginx.conf
    const paths = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map((kind) => `${kind}_temp_path ${kind};`).join(' ');
    text = `daemon off; master_process off; pid pid; error_log stderr; events {} http { access_log off; ${paths}\n${text}}`;
  }
  const flags = program === 'nginx' ? ['-p', cluster.dir, '-e', 'stderr', '-c'] : ['-db', '-f'];
  await cluster.run('balancer', program, ...flags, cluster.write('balancer.conf', text));
  await cluster.until(`curl -fsk ${origin()}/readyz`);
}

story('behind a load balancer', startRegion, () => {
  for (const [i, [, program, documented]] of configurations.entries()) {
    const passesTLS = !documented.includes('fullchain.pem');
    const name = `${program}${passesTLS ? ' with TLS passed through' : ''}`;

    step(`${name}: a login link works, and a feed’s snippet downloads through the balancer`, async () => {
      if (i > 0) await cluster.kill('balancer');
      await startBalancer(program, documented);
      await page.context().clearCookies();
      await page.context().grantPermissions(['clipboard-read', 'clipboard-write']);
      await page.goto((await cluster.sh('loggia ui')).replace(cluster.address('a'), origin()));
      await heading('Overview');
      await page.goto(`${origin()}/ui/galleries/prod/feeds/golden${passesTLS ? '' : '?trust=system'}`);
      await cluster.until('loggia feed list -o json | grep -q \'"pendingVersions": *0\'');
      await page.getByRole('button', { name: 'Copy' }).first().click();
      await see('Copied');
      const snippet = await page.evaluate(() => navigator.clipboard.readText());
      assert.ok(snippet.includes(origin()), snippet);
      await cluster.sh(`mkdir curl${i}; cd curl${i}; ${passesTLS ? '' : 'export CURL_CA_BUNDLE=../fullchain.pem'}\n${snippet}\nls *.qcow2`);
      await press('Log out');
      await see('Access token');
    });

    step(`${name}: an OIDC user returns to the deep link, and uploads a version`, async () => {
      await page.goto(`${origin()}/ui/galleries/prod/images/debian`);
      await press('Log in with corp');
      await page.locator('[name=username]').fill('alice');
      await page.locator('[name=password]').fill('verysecure');
      await page.keyboard.press('Enter');
      await heading('debian');
      assert.equal(new URL(page.url()).origin, origin());
      await press('Upload file');
      await dialog().locator('[type=file]').setInputFiles(join(cluster.dir, 'disk.raw'));
      await submit({ Version: `1.${i}.0` });
      await heading(`debian 1.${i}.0`);
      await see('1 of 1');
      await cluster.sh(`loggia pull prod/debian/1.${i}.0 -o pulled${i}.raw; cmp disk.raw pulled${i}.raw`);
      await follow('Activity');
      await see('alice', row(`prod/debian/1.${i}.0`));
    });
  }

  step('the session outlasts a node, whose store the others still serve', async () => {
    await page.goto((await cluster.sh('loggia ui')).replace(cluster.address('a'), origin()));
    await follow('Cluster');
    await see('3 of 3');
    await cluster.kill('c');
    await cluster.until("loggia doctor | grep -q '2 of 3 voters'");
    await see('unreachable', table('Nodes'));
    await see(/^ok$/, table('Stores'));
  });
});
