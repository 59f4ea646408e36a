// The modal dialog that collects the input of an action.

import { $, make, text } from '../dom.js';
import { keepFocus, reload } from './live.js';

let onSubmit = null;

/**
 * Opens the dialog. `fields` are DOM elements or fields from `json.js` and `form.js`. `submit`
 * performs the action; if it fails, the dialog stays open and shows the error. It may open the dialog
 * again for a next step. Without an action, the dialog only informs.
 */
export function openDialog(title, action, fields, submit) {
  text($('dialog-title'), title);
  text($('dialog-do'), action);
  $('dialog-do').hidden = !action;
  // The action of an earlier dialog may run for minutes.
  $('dialog-do').disabled = false;
  text($('dialog-wrong'), '');
  $('dialog-fields').replaceChildren(...fields.map((field) => field.element ?? field));
  onSubmit = submit;
  // Reopening moves the focus to the new fields.
  $('dialog').close();
  $('dialog').showModal();
}

/** A labelled field for one value. */
export function field(label, attributes = {}) {
  const input = make('input', { autocomplete: 'off', spellcheck: 'false', ...attributes });
  const write = (value) => {
    input.value = value;
  };
  return { element: make('label', { class: 'line' }, label, input), read: () => input.value.trim(), write };
}

/** A field for the name of a message or signal. An expression must be replaced with its result. */
export const nameField = (label, name) =>
  field(label, { [name.startsWith('=') ? 'placeholder' : 'value']: name, required: true });

/** A remark among the fields. */
export const note = (sentence) => make('p', { class: 'muted' }, sentence);

export function wireDialog() {
  const dialog = $('dialog');
  $('dialog-close').addEventListener('click', () => dialog.close());
  $('dialog-form').addEventListener('submit', async (event) => {
    event.preventDefault();
    $('dialog-do').disabled = true;
    const submit = onSubmit;
    try {
      await submit();
      if (onSubmit === submit) dialog.close();
      reload().then(() => keepFocus());
    } catch (error) {
      text($('dialog-wrong'), error.message);
    }
    if (onSubmit === submit) $('dialog-do').disabled = false;
  });
}
