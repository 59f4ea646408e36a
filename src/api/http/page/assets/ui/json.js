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

/**
 * Stores an input, to offer it again in this tab.
 * @type {(key: string, json: string) => void}
 */
export function remember(key, json) {
  try {
    sessionStorage.setItem(key, json);
  } catch {
    // The storage is full. The action has succeeded, and an error would invite a second one.
    sessionStorage.removeItem(key);
  }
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
