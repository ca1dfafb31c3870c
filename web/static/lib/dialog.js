import { formValues, h, patch } from './dom.js';
import { refresh } from './route.js';
import { button, copyable, detail, errorNotice, notice, toast } from './widgets.js';

/**
 * @typedef {Record<string, string>} Values
 * @typedef {object} Action
 * @property {string} title
 * @property {string} verb label of the submit button
 * @property {boolean} [danger]
 * @property {Child} [text]
 * @property {Child} [fields]
 * @property {(values: Values) => string} command the same action in the CLI
 * @property {(values: Values) => Promise<Child>} [preview]
 * @property {(values: Values, task: Task) => Promise<unknown>} run if it returns an element, the dialog stays open and shows it
 * @property {boolean} [repeatable] whether the form stays next to that element
 *
 * @typedef {object} Task
 * @property {AbortSignal} signal aborts when the dialog closes
 * @property {(content: Child) => void} report shows progress, and guards against leaving by accident
 */

const PREVIEW_DELAY_MS = 150;

/** Every change goes through this dialog. @param {Action} action */
export function confirmAction(action) {
  const [preview, command, outcome] = [h('div', { 'aria-live': 'polite' }), h('div'), h('div', { 'aria-live': 'polite' })];
  const progress = h('div');
  const submit = h(action.danger ? 'button.danger' : 'button.primary', {}, action.verb);
  const cancel = button('Cancel', () => dialog.close());
  const fields = h('div.fields', {}, action.text && h('p', {}, action.text), action.fields, preview, command);
  const form = h('form', { oninput: update, onsubmit: run },
    h('h2', { id: 'dialog-title' }, action.title), fields, h('footer', {}, progress, outcome, h('div.actions', {}, cancel, submit)));
  const closed = new AbortController();
  const guard = (/** @type {Event} */ event) => progress.hasChildNodes() && event.preventDefault();
  const dialog = /** @type {HTMLDialogElement} */ (h('dialog', { 'aria-labelledby': 'dialog-title', onclose: remove }, form));
  let edits = 0;

  function remove() {
    closed.abort();
    dialog.remove();
  }

  async function update() {
    const edit = ++edits;
    patch(outcome, []);
    patch(command, [detail('Equivalent command'), copyable(action.command(formValues(form)))]);
    if (edit > 1) await new Promise((resolve) => setTimeout(resolve, PREVIEW_DELAY_MS));
    if (edit !== edits) return;
    const content = form.matches(':valid') && await action.preview?.(formValues(form)).catch(errorNotice);
    if (edit === edits) patch(preview, content || []);
  }

  /** @param {Event} event */
  async function run(event) {
    event.preventDefault();
    if (submit.ariaDisabled || !submit.isConnected) return;
    submit.ariaDisabled = 'true'; // a disabled button would lose the focus
    patch(outcome, []);
    try {
      const result = await action.run(formValues(form), { signal: closed.signal, report: (content) => patch(progress, content) });
      if (result instanceof Element) showResult(result);
      else {
        dialog.close();
        toast(`Done: ${action.title}`);
      }
    } catch (error) {
      patch(outcome, errorNotice(error));
      if (!dialog.open) toast(`${action.title}: ${error instanceof Error ? error.message : error}`);
    }
    patch(progress, []);
    submit.ariaDisabled = null;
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
  update();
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
