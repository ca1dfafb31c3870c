// Takes a dialog from its preview to its result, and compares the preview with the CLI's dry run and with the request.
import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { cluster, command, dialog, fill, open, page, press, preview } from './story.js';

const STATIC = new URL('../static/', import.meta.url);
const submitted = new Set();

/** Returns FILE:LINE of each call of confirmAction that no step has submitted. */
export function dialogsWithoutStep() {
  const calls = readdirSync(STATIC, { recursive: true }).filter((file) => file.endsWith('.js') && file !== 'lib/dialog.js')
    .flatMap((file) => readFileSync(new URL(file, STATIC), 'utf8').split('\n')
      .flatMap((line, i) => (line.includes('confirmAction(') ? [`${file}:${i + 1}`] : [])));
  assert.ok(calls.length >= submitted.size && submitted.size > 0);
  return calls.filter((call) => !submitted.has(call));
}

/** Makes each dialog remember the line that opened it. */
export const traceDialogs = () => page.addInitScript(() => {
  const { showModal } = HTMLDialogElement.prototype;
  HTMLDialogElement.prototype.showModal = function () {
    this.dataset.openedAt = new Error().stack.match(/(?<=\/static\/)(?!lib\/dialog\.js)[\w/-]+\.js:\d+/)[0];
    showModal.call(this);
  };
});

export const submitButton = () => dialog().locator('footer button').last();

/** The sentences of the preview, once it is that of the form as it is now. */
export async function readPreview() {
  await preview().and(page.locator(':not([aria-busy])')).waitFor();
  const [effects, warnings] = await Promise.all(['What will happen', 'Warnings'].map((name) =>
    preview().getByRole('list', { name }).getByRole('listitem').allTextContents()));
  return { effects, warnings, refusals: await preview().locator('[role=alert] strong').allTextContents() };
}

async function compareWithCLI({ effects, warnings }, refused, token) {
  const line = `${token ? `env -u LOGGIA_SUBSCRIPTION LOGGIA_TOKEN=${token} ` : ''}${await command()} --dry-run 2>&1 >/dev/null`;
  const [output, code] = (await cluster.sh(`${line} || echo "exit $?"`)).split(/^exit /m);
  if (refused) { // the CLI names its flags in place of fields, and version update reports a refusal as a warning
    assert.ok(code || output.includes('would be refused'), `${line}\n${output}`);
    return assert.match(output, refused, line);
  }
  const summary = /^(policy: |this would delete )/; // retention set and the deletion of a gallery or image add one
  assert.deepEqual(output.split('\n').filter((text) => !summary.test(text)),
    ['dry run: nothing is changed', ...effects, ...warnings.map((text) => `warning: ${text}`)], line);
}

/** Submits the dialog, and checks that it sends what it has had the server try. Returns the response's body. */
async function submitAsPreviewed(refusals) {
  const requests = [];
  const record = (request) => request.method() !== 'GET' && !request.url().includes('/estimate?') && requests.push(request);
  const openedAt = await dialog().getAttribute('data-opened-at');
  const element = await dialog().elementHandle();
  page.on('request', record);
  await submitButton().click();
  await page.waitForFunction((box) => !box.isConnected || box.querySelector('footer .actions button').textContent === 'Close', element);
  page.off('request', record);

  const { more = [], ...first } = requests[0].postDataJSON();
  const sent = requests.filter((request) => !request.url().includes('/dry-runs')).filter((request) => !request.url().includes('/plan?'));
  const described = sent.map((request) => JSON.parse(JSON.stringify({
    method: request.method(), path: request.url().split('/ui/api')[1],
    ifMatch: request.headers()['if-match'], ifNoneMatch: request.headers()['if-none-match'],
    body: request.headers()['content-type'] === 'application/json' ? request.postDataJSON() ?? undefined : undefined,
  })));
  const { refusals: refused = [] } = await (await requests[0].response()).json();
  assert.equal(refused.length, refusals.length);
  assert.deepEqual(described, [first, ...more].filter((_, i) => !refused.some(({ request = 0 }) => request === i)));
  submitted.add(openedAt);
}

/** Checks that the server refuses the very request, with the words of the preview. */
async function compareWithRefusal(tried, [refusal]) {
  assert.ok(await submitButton().isDisabled());
  const { method, path, ifMatch, ifNoneMatch, body } = tried;
  const headers = { 'Loggia-Console': '1', ...ifMatch && { 'If-Match': ifMatch }, ...ifNoneMatch && { 'If-None-Match': ifNoneMatch } };
  const response = await page.request.fetch(new URL(`/ui/api${path}`, page.url()).href, { method, headers, data: body });
  assert.equal((await response.json()).error.message, refusal);
}

/**
 * Opens the dialog behind a button, and fills in the form.
 * - says, omits: patterns that the preview must and must not match
 * - refused: a pattern for the refusal. Without it, the dialog is submitted.
 * - noCLI: why the CLI's dry run cannot be compared
 */
export async function walk(path, button, { within, form = {}, prepare, says = [], omits = [], refused, noCLI, token } = {}) {
  let tried;
  const record = (request) => request.url().includes('/dry-runs') && (tried = request.postDataJSON());
  page.on('request', record);
  if (path) await open(path);
  if (button) await press(button, within);
  await fill(form);
  await prepare?.();
  const shown = await readPreview();
  page.off('request', record);

  const text = [...shown.refusals, ...shown.warnings, ...shown.effects].join('\n');
  for (const pattern of [says].flat()) assert.match(text, pattern);
  for (const pattern of [omits, /\/subscriptions\/|\/providers\/|[0-9a-f]{8}-[0-9a-f]{4}-/i].flat()) assert.doesNotMatch(text, pattern);
  if (!noCLI) await compareWithCLI(shown, refused, token);
  if (refused) {
    assert.match(shown.refusals.join(), refused);
    return compareWithRefusal(tried, shown.refusals);
  }
  assert.notDeepEqual(shown.effects, [], text);
  assert.notDeepEqual(shown.effects, ['Nothing changes.']);
  await submitAsPreviewed(shown.refusals);
}
