// Makes docs/figures/console.png: an image with a rollout in waves to simulated hosts. Run make build first.
import { fileURLToPath } from 'node:url';
import { launch, newPage } from './browser.js';
import { Cluster } from './cluster.js';

const [CANARIES, STABLE_HOSTS, UPDATED] = [8, 120, 41];
const cluster = new Cluster();
cluster.regions = ['west', 'east', 'south'];

let sequence = 0;

function report({ name, token, follow }, current) {
  const image = { follow, driver: 'libvirt', current, versions: [{ version: current }] };
  const agent = { machine: name, session: name, sequence: ++sequence, connection: { addresses: [] } };
  return cluster.api('POST', '/agent/sync', { report: { ...agent, images: [image] } }, { token });
}

async function addHosts(channel, count, version) {
  const hosts = [];
  for (let i = 0; i < count; i++) {
    const name = `${channel}-${100 + i}`;
    const { token } = await cluster.api('POST', '/hosts', { name, scope: ['golden'], labels: i < 60 ? { ring: 'first' } : {} });
    hosts.push({ name, token, follow: `golden/debian/${channel}` });
    await report(hosts[i], version);
  }
  await cluster.sh(`loggia wait golden/debian/${channel} --hosts --timeout 1m`);
  return hosts;
}

const browser = await launch();
try {
  await cluster.start();
  await cluster.sh(`loggia gallery create golden; loggia image create golden/debian --description 'Debian 13 base image'
    token=$(loggia acl principal create build-pipeline >/dev/null; loggia token create ci --principal build-pipeline)
    loggia acl role assign Contributor build-pipeline
    truncate -s 4G disk.raw
    for build in 1.0.0=6.12.8 1.1.0=6.12.18 1.2.0=6.12.28 1.3.0=6.12.38; do
      head -c 1M /dev/urandom | dd of=disk.raw conv=notrunc
      loggia publish disk.raw golden/debian/\${build%=*} --regions west,east,south --tag kernel=\${build#*=} --token "$token"
    done
    loggia channel set golden/debian/stable 1.2.0; loggia channel set golden/debian/canary 1.3.0
    loggia version revoke golden/debian/1.1.0 --reason 'does not boot'`);
  await addHosts('canary', CANARIES, '1.3.0');
  const stable = await addHosts('stable', STABLE_HOSTS, '1.2.0');
  await cluster.sh('loggia rollout start golden/debian/stable 1.3.0 --waves ring=first,100%');
  for (const host of stable.slice(0, UPDATED)) await report(host, '1.3.0');

  const page = await newPage(browser, []);
  await page.setViewportSize({ width: 1500, height: 900 });
  await page.goto(cluster.loginLink);
  await page.locator('.frame').waitFor();
  await page.goto(`${cluster.address()}/ui/galleries/golden/images/debian`);
  await page.getByText(new RegExp(`\\b${UPDATED} of`)).first().waitFor({ timeout: 20_000 }).catch(console.log);
  await page.screenshot({ path: fileURLToPath(new URL('../../docs/figures/console.png', import.meta.url)), fullPage: true });
} finally {
  await Promise.all([browser.close(), cluster.close()]);
}
