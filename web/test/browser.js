import { execFileSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import axe from 'axe-core';
import { chromium } from 'playwright-core';

const DESKTOP = { width: 1280, height: 800 };
const PHONE = { width: 360, height: 740 };

export function launch() {
  return chromium.launch({
    executablePath: process.env.CHROMIUM ?? execFileSync('sh', ['-c', 'command -v chromium'], { encoding: 'utf8' }).trim(),
    args: ['--disable-gpu', '--disable-quic', '--no-first-run', '--disable-background-networking', '--disable-component-update',
      '--disable-sync', '--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1'],
  });
}

/** Opens a page with its own cookies. Script errors, CSP violations and alerts are added to faults. */
export async function newPage(browser, faults) {
  const page = await browser.newPage({ ignoreHTTPSErrors: true, viewport: DESKTOP });
  page.on('pageerror', (error) => faults.push(error.stack));
  page.on('console', (message) => /Content Security Policy|Trusted/.test(message.text()) && faults.push(message.text()));
  page.on('dialog', (dialog) => faults.push(`alert: ${dialog.message()}`) && dialog.dismiss());
  if (process.env.ASSETS_FROM_DISK) {
    await page.route('**/ui/static/**', (route) =>
      route.fulfill({ path: fileURLToPath(new URL(`../${route.request().url().split('/ui/')[1]}`, import.meta.url)) }));
  }
  return page;
}

/** Returns what axe-core finds and whether the page overflows, on a dark phone and a light desktop. */
export async function inspect(page, name) {
  const faults = [];
  if (!await page.evaluate(() => 'axe' in window)) await page.evaluate(axe.source);
  for (const [colorScheme, viewport] of [['dark', PHONE], ['light', DESKTOP]]) {
    await page.emulateMedia({ colorScheme });
    await page.setViewportSize(viewport);
    if (process.env.SCREENSHOTS) await page.screenshot({ path: `${process.env.SCREENSHOTS}/${name}-${colorScheme}.png`, fullPage: true });
    const found = await page.evaluate(async () => {
      const { violations } = await window.axe.run({ resultTypes: ['violations'], preload: false });
      return violations.map(({ impact, id, nodes }) => `${impact} ${id}: ${nodes[0].html} ${nodes[0].failureSummary}`);
    });
    if (await page.evaluate(() => document.documentElement.scrollWidth > innerWidth)) found.push('scrolls sideways');
    faults.push(...found.map((fault) => `${name} (${colorScheme}): ${fault}`));
  }
  return faults;
}
