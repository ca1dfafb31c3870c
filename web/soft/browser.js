import { execFileSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import axe from 'axe-core';
import { chromium } from 'playwright-core';

const DESKTOP = { width: 1280, height: 800 };
const PHONE = { width: 390, height: 800 };
const SMALL_PHONE = { width: 360, height: 740 };

export function launch() {
  return chromium.launch({
    executablePath: process.env.CHROMIUM ?? execFileSync('sh', ['-c', 'command -v chromium'], { encoding: 'utf8' }).trim(),
    args: ['--disable-gpu', '--disable-quic', '--no-first-run', '--disable-background-networking', '--disable-component-update',
      '--disable-sync', '--no-proxy-server', '--host-resolver-rules=MAP gallery.example.org 127.0.0.1, MAP * ~NOTFOUND, EXCLUDE 127.0.0.1'],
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

async function saveScreenshots(page, name) {
  for (const [suffix, colorScheme, viewport] of [['light', 'light', DESKTOP], ['dark', 'dark', DESKTOP], ['phone', 'light', PHONE]]) {
    await page.emulateMedia({ colorScheme });
    await page.setViewportSize(viewport);
    const fullPage = await page.getByRole('dialog').count() === 0;
    await page.screenshot({ path: `${process.env.SCREENSHOTS}/${name}-${suffix}.png`, fullPage });
  }
}

/** Runs in the page. */
async function findFaults() {
  const { violations } = await window.axe.run(document.querySelector('dialog') ?? document, { resultTypes: ['violations'], preload: false });
  const offScreen = [...document.querySelectorAll('button, progress, input, select')]
    .filter((control) => control.getBoundingClientRect().right > (control.closest('.scroll')?.getBoundingClientRect().right ?? innerWidth));
  return [
    ...violations.map(({ impact, id, nodes }) => `${impact} ${id}: ${nodes[0].html} ${nodes[0].failureSummary}`),
    ...offScreen.map((control) => `off screen: ${control.localName} ${control.ariaLabel ?? control.textContent}`),
    ...[...document.querySelectorAll('main .scroll')].filter((table) => table.scrollWidth > table.clientWidth)
      .map((table) => `the table ${table.ariaLabel} is ${table.scrollWidth - table.clientWidth} px too wide`),
    ...document.querySelector('main').offsetTop > innerHeight / 10 ? ['the navigation takes more than 10% of the first screen'] : [],
    ...document.documentElement.scrollWidth > innerWidth ? ['scrolls sideways'] : [],
  ];
}

/** Returns what axe-core finds and what does not fit, on a dark phone and a light desktop. */
export async function inspect(page, name) {
  const faults = [];
  if (process.env.SCREENSHOTS) await saveScreenshots(page, name);
  if (!await page.evaluate(() => 'axe' in window)) await page.evaluate(axe.source);
  for (const [colorScheme, viewport] of [['dark', SMALL_PHONE], ['light', DESKTOP]]) {
    await page.emulateMedia({ colorScheme });
    await page.setViewportSize(viewport);
    faults.push(...(await page.evaluate(findFaults)).map((fault) => `${name} (${colorScheme}): ${fault}`));
  }
  return faults;
}
