import { formValues, h, patch } from './dom.js';
import { applyConditions } from './forms.js';
import { noPreview, previewOf } from './preview.js';
import { refresh } from './route.js';
import { button, copyable, detail, errorNotice, notice, toast } from './widgets.js';
import { perform } from './writes.js';

/**
 * @typedef {Record<string, string>} Values
 * @typedef {import('./writes.js').Write} Write
 *
 * @typedef {object} Task
 * @property {AbortSignal} signal aborts when the dialog closes
 * @property {(content: Child) => void} report shows progress, and guards against leaving by accident
 */

/**
 * @template Result the server's response
 * @typedef {object} Action
 * @property {string} title
 * @property {string} verb label of the submit button
 * @property {boolean} [danger]
 * @property {Child} [text] explains the fields. What the action will do is for the server to say.
 * @property {Child} [fields]
 * @property {(values: Values) => string} command the same action in the CLI
 * @property {(values: Values) => Write | Write[]} request several writes need their own send
 * @property {(values: Values) => Promise<Child>} [estimate] the server's figures for a request that it accepts
 * @property {(writes: Write[], task: Task) => Promise<Result>} [send] gets the writes that the dry run has accepted
 * @property {(result: Result, values: Values) => unknown} [done] if it returns an element, the dialog stays open and shows it
 * @property {boolean} [repeatable] whether the form stays next to that element
 * @property {boolean} [background] whether the write only starts the work
 */

const PREVIEW_DELAY_MS = 150;

/**
 * Every change goes through this dialog. It shows the server's dry run of the form's request, and sends only a request
 * whose dry run is on the screen.
 * @template Result @param {Action<Result>} action
 */
export function confirmAction(action) {
  const preview = h('section.stack.preview', { 'aria-label': 'Preview', 'aria-live': 'polite' });
  const [command, progress, outcome] = [h('div'), h('div'), h('div', { 'aria-live': 'polite' })];
  const submit = h(action.danger ? 'button.danger' : 'button.primary', {}, action.verb);
  const cancel = button('Cancel', () => dialog.close());
  const fields = h('div.fields', {}, action.text && h('p', {}, action.text), action.fields, preview, command);
  const form = h('form', { oninput: edited, onsubmit: run },
    h('h2', { id: 'dialog-title' }, action.title), fields, h('footer', {}, progress, outcome, h('div.actions', {}, cancel, submit)));
  const closed = new AbortController();
  const guard = (/** @type {Event} */ event) => progress.hasChildNodes() && event.preventDefault();
  const dialog = /** @type {HTMLDialogElement} */ (h('dialog', { 'aria-labelledby': 'dialog-title', onclose: remove }, form));
  let shown = noPreview([]); // the dry run of the form as it is now
  let previews = 0;
  let sending = false;
  let warnedOfChange = false;

  function remove() {
    closed.abort();
    dialog.remove();
  }

  /** A button with the attribute disabled would lose the focus. */
  function updateButton() {
    submit.ariaDisabled = sending || !shown.accepted.length ? 'true' : null;
  }

  /** @param {Event} [event] */
  function edited(event) {
    applyConditions(form);
    warnedOfChange = false;
    patch(outcome, []);
    patch(command, [detail('Equivalent command'), copyable(action.command(formValues(form)))]);
    updatePreview(event ? PREVIEW_DELAY_MS : 0);
  }

  /** Returns false if the form was edited or closed in the meantime. */
  async function updatePreview(delay = 0) {
    const mine = ++previews;
    const current = () => mine === previews && dialog.open;
    shown = noPreview([]);
    preview.ariaBusy = 'true';
    updateButton();
    await new Promise((resolve) => setTimeout(resolve, delay));
    if (!current()) return false;
    const result = await tryRequest();
    if (!current()) return false;
    shown = result;
    patch(preview, shown.content);
    preview.ariaBusy = null;
    updateButton();
    if (!shown.accepted.length && form.matches(':valid')) preview.scrollIntoView({ block: 'nearest' });
    return true;
  }

  async function tryRequest() {
    if (!form.matches(':valid')) return noPreview(detail('Complete the form to see what will happen.'));
    const again = h('div.actions', {}, button('Check again', updatePreview));
    try {
      const values = formValues(form);
      const result = await previewOf([action.request(values)].flat());
      return { ...result, content: [result.content, result.accepted.length ? await action.estimate?.(values) : again] };
    } catch (error) {
      return noPreview([errorNotice(error), again]);
    }
  }

  /**
   * The dialog may have been open for long, so a new warning stops the click. That happens only once, since the warnings
   * of a busy cluster may never stand still.
   */
  async function previewStillHolds() {
    if (warnedOfChange) return true;
    const seen = shown.objections;
    if (!await updatePreview() || !shown.accepted.length) return false;
    warnedOfChange = shown.objections !== seen;
    if (warnedOfChange) patch(outcome, notice('warn', 'The preview has changed', `Nothing was sent. Read it, and choose ${action.verb} again.`));
    return !warnedOfChange;
  }

  /** @param {Event} event */
  async function run(event) {
    event.preventDefault();
    if (submit.ariaDisabled || !submit.isConnected) return;
    sending = true;
    updateButton();
    patch(outcome, []);
    if (await previewStillHolds()) await send();
    sending = false;
    updateButton();
  }

  async function send() {
    const [writes, values] = [shown.accepted, formValues(form)];
    /** @type {Task} */
    const task = { signal: closed.signal, report: (content) => patch(progress, content) };
    try {
      const result = await (action.send ? action.send(writes, task) : perform(writes[0]));
      const view = await action.done?.(result, values);
      if (view instanceof Element) showResult(view);
      else {
        dialog.close();
        toast(`${action.background ? 'Started' : 'Done'}: ${action.title}`);
      }
    } catch (error) {
      patch(outcome, errorNotice(error));
      if (dialog.open) updatePreview();
      else toast(`${action.title}: ${error instanceof Error ? error.message : error}`);
    }
    patch(progress, []);
    refresh();
  }

  /** @param {Element} result */
  function showResult(result) {
    cancel.textContent = 'Close';
    if (action.repeatable) return patch(outcome, result);
    fields.replaceChildren(result);
    submit.remove();
    cancel.focus();
  }

  dialog.addEventListener('cancel', guard);
  addEventListener('beforeunload', guard, { signal: closed.signal });
  // The browser cannot point at an invalid field while it is hidden.
  form.addEventListener('invalid', ({ target }) => target instanceof Element && target.closest('details')?.setAttribute('open', ''), true);
  document.body.append(dialog);
  dialog.showModal();
  edited();
}

/** The result of an action that creates a secret. @param {Record<string, string | undefined>} values by label */
export function shownOnce(values) {
  return h('div.stack', {}, notice('warn', 'Copy the secret now', 'It cannot be shown again.'),
    Object.entries(values).map(([label, value]) => value && h('div', {}, detail(label), copyable(value))));
}

/** A dialog that changes nothing. @param {string} title @param {Child} content */
export function inform(title, content) {
  const dialog = /** @type {HTMLDialogElement} */ (h('dialog', { 'aria-labelledby': 'dialog-title', onclose: () => dialog.remove() },
    h('form', {}, h('h2', { id: 'dialog-title' }, title), h('div.fields', {}, content),
      h('footer', {}, h('div.actions', {}, button('Close', () => dialog.close()))))));
  document.body.append(dialog);
  dialog.showModal();
}
