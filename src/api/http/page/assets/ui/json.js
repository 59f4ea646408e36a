// Input fields for JSON, and its indentation.

import { checkDigits } from '../client/numbers.js';
import { make } from '../dom.js';

/** A string, which may be cut off; an empty object or list; or one character of the structure. */
const TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*"?|{}|\[]|[{}[\],:\s]/g;
const STRING_OR_NUMBER = /"[^"\\]*(?:\\.[^"\\]*)*"|(-?\d[\d.e+-]*)/gi;
/** Deeper levels are not indented further, so that the text cannot grow with the square of its length. */
const DEPTH_MAX = 20;

/**
 * A labelled field. `read` returns its content if that is valid JSON, and an object if `isObject`.
 */
export function jsonField(label, value, isObject = true) {
  const input = make('textarea', { rows: 8, spellcheck: 'false', autocomplete: 'off' });
  input.value = value;
  const read = () => {
    const json = input.value.trim() || (isObject ? '{}' : '');
    if (!json) throw new Error('The field is empty. Enter null for no value, or "" for an empty text.');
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
    for (const [, number] of json.matchAll(STRING_OR_NUMBER)) if (number) checkDigits(number);
    return json;
  };
  return { element: make('label', { class: 'line' }, label, input), read, draft: () => ({ json: input.value }) };
}

/**
 * Indents JSON, or the start of it. It is not parsed, so numbers, escapes and the order of fields stay as they are.
 * @param {string} json
 */
export function indented(json) {
  let depth = 0;
  const newLine = () => `\n${'  '.repeat(Math.min(depth, DEPTH_MAX))}`;
  return json.replace(TOKEN, (token) => {
    if (token === '{' || token === '[') {
      depth += 1;
      return token + newLine();
    }
    if (token === '}' || token === ']') {
      depth -= 1;
      return newLine() + token;
    }
    if (token === ',') return token + newLine();
    return token === ':' ? ': ' : token.trimStart();
  });
}
