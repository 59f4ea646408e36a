// A JSON input field.

import { make } from '../dom.js';

/**
 * A labelled field. `read` returns its content if that is valid JSON, and an object if `isObject`.
 */
export function jsonField(label, value, isObject = true) {
  const input = make('textarea', { rows: 8, spellcheck: 'false', autocomplete: 'off' });
  input.value = value;
  const read = () => {
    const json = input.value.trim() || (isObject ? '{}' : 'null');
    let read;
    try {
      read = JSON.parse(json);
    } catch (error) {
      input.focus();
      throw new Error(`This is not valid JSON: ${error.message}`, { cause: error });
    }
    if (isObject && (typeof read !== 'object' || read === null || Array.isArray(read))) {
      throw new Error('Variables must be an object: {"name": "value"}');
    }
    return json;
  };
  return { element: make('label', { class: 'line' }, label, input), read };
}

/** Pretty-prints JSON, unless that would change anything but whitespace. */
export function indented(json) {
  try {
    const value = JSON.parse(json);
    return JSON.stringify(value) === json ? JSON.stringify(value, null, 2) : json;
  } catch {
    return json;
  }
}
