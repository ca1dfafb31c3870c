import { formValues, h, patch } from './dom.js';
import { refresh } from './route.js';
import { button, copyable, detail, errorNotice, toast } from './widgets.js';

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
 * @property {(values: Values) => Promise<unknown>} run if it returns an element, the dialog stays open and shows it
 */

/** Every change goes through this dialog. @param {Action} action */
export function confirmAction(action) {
  const [preview, command, outcome] = [h('div', { 'aria-live': 'polite' }), h('div'), h('div', { 'aria-live': 'polite' })];
  const submit = h(action.danger ? 'button.danger' : 'button.primary', {}, action.verb);
  const cancel = button('Cancel', () => dialog.close());
  const form = h('form', { oninput: update, onsubmit: run },
    h('h2', { id: 'dialog-title' }, action.title), action.text && h('p', {}, action.text), action.fields,
    preview, command, outcome, h('footer.actions', {}, cancel, submit));
  const dialog = /** @type {HTMLDialogElement} */ (
    h('dialog', { 'aria-labelledby': 'dialog-title', onclose: () => dialog.remove() }, form));
  let edits = 0;

  async function update() {
    const edit = ++edits;
    patch(outcome, []);
    patch(command, [detail('Equivalent command'), copyable(action.command(formValues(form)))]);
    const content = form.matches(':valid') && await action.preview?.(formValues(form)).catch(errorNotice);
    if (edit === edits) patch(preview, content);
  }

  /** @param {Event} event */
  async function run(event) {
    event.preventDefault();
    if (submit.ariaDisabled) return;
    submit.ariaDisabled = 'true'; // a disabled button would lose the focus
    try {
      const result = await action.run(formValues(form));
      if (result instanceof Element) {
        patch(outcome, result);
        cancel.textContent = 'Close';
      } else {
        dialog.close();
        toast(`Done: ${action.title}`);
      }
    } catch (error) {
      patch(outcome, errorNotice(error));
      if (!dialog.open) toast(`${action.title}: ${error}`);
    }
    submit.ariaDisabled = null;
    submit.scrollIntoView({ block: 'nearest' });
    refresh();
  }

  document.body.append(dialog);
  dialog.showModal();
  update();
}
