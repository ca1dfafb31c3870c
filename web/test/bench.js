// Measures the first view, with an empty browser cache, of a cluster that has many versions of one image and disk.
import { parseArgs } from 'node:util';
import { launch, newPage } from './browser.js';
import { Cluster } from './cluster.js';

const MAX_KB = 300;
const MAX_MS = 1000;
const RUNS = 5;
const IMAGE = '/galleries/prod/images/debian';
const VIEWS = { overview: '/', gallery: '/galleries/prod', image: IMAGE, search: `${IMAGE}?q=0.9`, version: `${IMAGE}/versions/1.0.0` };

const versions = Number(parseArgs({ options: { versions: { type: 'string', default: '10000' } } }).values.versions);
if (!(versions >= 10 && versions <= 10_000)) throw new Error('--versions must be 10 to 10000');

async function fill(cluster) {
  await cluster.sh(`head -c 1M /dev/urandom >disk.raw
    printf '\\125\\252' | dd of=disk.raw bs=1 seek=510 conv=notrunc
    loggia publish disk.raw prod/debian/1.0.0 --regions west,east,asia`);
  const { disks, targetRegions } = await cluster.api('GET', `${IMAGE}/versions/1.0.0`);
  let next = 1;
  await Promise.all(Array.from({ length: 16 }, async () => {
    while (next < versions) await cluster.api('PUT', `${IMAGE}/versions/1.0.${next++}`, { disks, targetRegions });
  }));
}

/** Runs in the page. The measurement ends when the first table has been painted. */
function observe() {
  window.measured = new Promise((resolve) => {
    const finish = () => resolve({
      ms: performance.now(),
      kB: performance.getEntries().reduce((total, entry) => total + (entry.transferSize ?? 0), 0) / 1000,
    });
    new MutationObserver(() => document.querySelector('tbody tr') && requestAnimationFrame(() => setTimeout(finish)))
      .observe(document, { childList: true, subtree: true });
  });
}

async function measure(browser, cluster, path) {
  const page = await newPage(browser, []);
  await page.request.post(`${cluster.address()}/ui/auth/token`,
    { data: { token: cluster.env.LOGGIA_TOKEN }, headers: { 'Loggia-Console': '1' } });
  await page.addInitScript(observe);
  await page.goto(`${cluster.address()}/ui${path}`);
  await page.locator('tbody tr').first().waitFor();
  const result = await page.evaluate(() => window.measured);
  await page.close();
  return result;
}

const browser = await launch();
const cluster = new Cluster();
try {
  await cluster.start();
  await fill(cluster);
  console.log(`${versions} versions in 3 regions, median of ${RUNS} runs; targets: under ${MAX_KB} kB and ${MAX_MS} ms`);
  for (const [name, path] of Object.entries(VIEWS)) {
    const runs = [];
    while (runs.length < RUNS) runs.push(await measure(browser, cluster, path));
    const [kB, ms] = ['kB', 'ms'].map((key) => Math.round(runs.map((run) => run[key]).sort((a, b) => a - b)[RUNS >> 1]));
    const met = kB < MAX_KB && ms < MAX_MS;
    console.log(`${name.padEnd(10)}${String(kB).padStart(5)} kB${String(ms).padStart(7)} ms  ${met ? 'ok' : 'MISSED'}`);
    if (!met) process.exitCode = 1;
  }
} finally {
  await Promise.all([browser.close(), cluster.close()]);
}
