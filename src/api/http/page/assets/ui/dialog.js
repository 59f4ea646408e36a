// The modal dialog that collects the input of an action.

import { askBeforeLeaving, isBusy } from '../action.js';
import { $, make, text } from '../dom.js';

/** In milliseconds, as for a double click. */
const REPEAT_WITHIN = 500;

/** The dialog whose content the element has. */
let current = null;
/** Whether the user has typed into it. */
let isEdited = false;

const hasInput = () => isEdited && $('dialog').open && !isBusy($('dialog-do'));

/** Asks before something other than the button “Close” discards the dialog's input. */
export const mayCloseDialog = () => !hasInput() || confirm('Discard what you have entered in the dialog?');

/** A step that an action returns, to ask for input or for a confirmation. */
export class Dialog {
  #isDone = false;

  /**
   * @param {string} title
   * @param {string | null} action The label of its button. Without one, the dialog only informs.
   * @param {any[]} fields DOM elements, or fields from `json.js` and `form.js`.
   * @param {(close: () => void) => any} [submit] Performs the action. If that fails, the dialog stays open
   * and shows the error, unless it was closed.
   */
  constructor(title, action, fields, submit) {
    this.title = title;
    this.action = action;
    this.fields = fields;
    this.submit = submit;
  }

  get isOpen() {
    return current === this && $('dialog').open;
  }

  /** `onSubmit` receives the submit button. */
  open(onSubmit) {
    [current, isEdited] = [this, false];
    // A new button, because the action of an earlier dialog may keep its own busy for minutes.
    const button = make(
      'button',
      { id: 'dialog-do', type: 'submit', class: 'on', hidden: !this.action },
      this.action ?? '',
    );
    $('dialog-do').replaceWith(button);
    text($('dialog-title'), this.title);
    text($('dialog-wrong'), '');
    const content = $('dialog-fields');
    content.replaceChildren(...this.fields.map((field) => field.element ?? field));
    // A Camunda Form validates itself.
    $('dialog-form').noValidate = content.querySelector('.form') !== null;
    $('dialog-form').onsubmit = (event) => {
      event.preventDefault();
      if (this.action) onSubmit(button);
    };
    // Reopening moves the focus to the new fields.
    $('dialog').close();
    $('dialog').showModal();
    // A second press of Enter must not confirm what the user has not read.
    if (document.activeElement === button) $('dialog-close').focus();
    const first = document.activeElement;
    const readableAt = performance.now() + REPEAT_WITHIN;
    $('dialog-form').onkeydown = (event) => {
      const isInFirstField = event.target === first && first.matches('input, select');
      if (event.key === 'Enter' && isInFirstField && event.timeStamp < readableAt) event.preventDefault();
      else $('dialog-form').onkeydown = null;
    };
  }

  /** Whether the user has closed it, or another dialog has replaced it. */
  get isDismissed() {
    return !this.isOpen && !this.#isDone;
  }

  close() {
    this.#isDone ||= this.isOpen;
    if (this.isOpen) $('dialog').close();
  }

  /** Returns whether the dialog is still there to show it. */
  showFailure(message) {
    if (this.isOpen) text($('dialog-wrong'), message);
    return this.isOpen;
  }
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
  $('dialog-close').addEventListener('click', () => $('dialog').close());
  $('dialog').addEventListener('cancel', (event) => {
    if (event.target !== $('dialog') || mayCloseDialog()) return;
    // A browser does not let a page prevent two closings in a row.
    if (event.cancelable) event.preventDefault();
    else $('dialog').addEventListener('close', () => $('dialog').showModal(), { once: true });
  });
  $('dialog').addEventListener('input', ({ target }) => {
    isEdited ||= target.localName !== 'select';
    text($('dialog-wrong'), '');
  });
  askBeforeLeaving(hasInput);
}
