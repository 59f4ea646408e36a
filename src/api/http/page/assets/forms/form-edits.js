// What a user has changed in a form, and how that is merged into a task's current variables. A
// form's own result does not do for that: it lacks whatever has no field, and its fields have
// converted their values, which may also be outdated.

import { copyExact, isExact, parseExact } from '../client/numbers.js';
import { isList, submitted } from './form-data.js';
import { at, has, isMultiple, isObject, put, same } from './form-values.js';

/** How much of a value the message about a conflict quotes. */
const QUOTE_MAX = 200;

/** Whether a value can have a part of this name. The indexes of dynamic lists are numbers, and keys are strings. */
function canHold(value, name) {
  if (Array.isArray(value)) return /^\d+$/.test(name);
  return isObject(value) && !isExact(value) && typeof name === 'string';
}

/** Like `put`, but also replaces the objects and lists on the path that are of the wrong kind. */
function write(data, path, value) {
  for (let length = 1; length < path.length; length += 1) {
    const outer = path.slice(0, length);
    if (!canHold(at(data, outer), path[length])) put(data, outer, /^\d+$/.test(path[length]) ? [] : {});
  }
  put(data, path, value);
}

/** Whether a field has no value yet, and giving it one replaces nothing. Unticked boxes stand for false or []. */
function isUnset(variables, { part, path }) {
  let value = variables;
  for (const name of path) {
    if (value === undefined || value === null) return true;
    if (!canHold(value, name)) return false;
    value = at(value, [name]);
  }
  return value === undefined || (value === null && (part.type === 'checkbox' || isMultiple(part)));
}

/** A selection, with those of the stored entries that the field could not show. */
function withUnseen(chosen, shown, stored) {
  if (!Array.isArray(stored) || !Array.isArray(chosen)) return chosen;
  return [...stored.filter((one) => !has(shown, one) && !has(chosen, one)), ...chosen];
}

/** The visible dynamic lists that are not within another. */
const listsIn = (node) => (isList(node.part) ? [node] : (node.children ?? []).flatMap(listsIn));

/** Sentences on values that someone else has changed. */
export function changedMeanwhile(paths, current) {
  const lines = paths.map((path) => {
    const json = JSON.stringify(at(current, path) ?? null);
    const quote = json.length > QUOTE_MAX ? `${json.slice(0, QUOTE_MAX)}…` : json;
    return `“${path.join('.')}” was changed to ${quote} while the form was open.`;
  });
  return lines.join(' ');
}

/** The error for values that both the user and someone else have changed. */
const conflict = (paths, current) =>
  new Error(`${changedMeanwhile(paths, current)} Submit again to replace that with your input.`);

/**
 * The user's input at a path, as JSON can store it. `seen` is the variable's value that it replaces. For a list, `stored`
 * and `untouched` are its parts of the copies in `Edits`. `seen` and `stored` are texts, to keep the spelling of numbers.
 * @typedef {{ path: any[], isInList: boolean, seen: string, value?: any, stored?: string, untouched?: any[] }} Input
 */

export class Edits {
  /** The variables and the initial data of the form. */
  #loaded;
  #initial;
  /** Copies of both in which lists gain and lose items as in the form, so that a path means the same item in all. */
  #stored;
  untouched;
  /** @type {Map<string, Input>} A field in a list counts as the outermost list, whose items may have moved. */
  #touched = new Map();

  /** @param {Input[]} inputs What the user has entered, perhaps over older variables. */
  constructor(variables, initial, inputs) {
    this.#loaded = variables;
    this.#initial = initial;
    this.#stored = copyExact(variables);
    this.untouched = structuredClone(initial);
    for (const { path, isInList, seen, stored, untouched } of inputs) {
      this.#touched.set(JSON.stringify(path), { path, isInList, seen });
      if (!isInList) continue;
      put(this.untouched, path, untouched);
      write(this.#stored, path, parseExact(stored));
    }
  }

  #loadedText(path) {
    return JSON.stringify(at(this.#loaded, path) ?? null);
  }

  get variables() {
    return this.#loaded;
  }

  touch(path) {
    const index = path.findIndex((name) => typeof name === 'number');
    const outer = index < 0 ? path : path.slice(0, index);
    const key = JSON.stringify(outer);
    if (!this.#touched.has(key))
      this.#touched.set(key, { path: outer, isInList: index >= 0, seen: this.#loadedText(outer) });
  }

  /** The stored items of a list. Without a variable, the form has made some up. */
  #storedItems(path) {
    const made = at(this.untouched, path).map(() => ({}));
    if (!Array.isArray(at(this.#stored, path))) write(this.#stored, path, made);
    return at(this.#stored, path);
  }

  addItem(path, item) {
    this.touch([...path, 0]);
    this.#storedItems(path).push({});
    at(this.untouched, path).push(structuredClone(item));
  }

  removeItem(path, index) {
    this.touch([...path, index]);
    this.#storedItems(path).splice(index, 1);
    at(this.untouched, path).splice(index, 1);
  }

  /** @returns {Input[]} What the user has changed in the form's data. */
  inputs(data) {
    const changed = [...this.#touched.values()].filter(({ path }) => !same(at(data, path), at(this.#initial, path)));
    return changed.map((input) => {
      const { path, isInList } = input;
      const list = isInList && {
        stored: JSON.stringify(at(this.#stored, path) ?? []),
        untouched: at(this.untouched, path),
      };
      return { ...input, ...list, value: at(data, path) };
    });
  }

  /** An error if the input would replace a change that the user has not seen. After that, the user has. */
  unseenChanges(data) {
    const isUnseen = ({ path, seen }) => !same(parseExact(seen), at(this.#loaded, path) ?? null);
    const paths = this.inputs(data)
      .filter(isUnseen)
      .map(({ path }) => path);
    for (const input of this.#touched.values()) input.seen = this.#loadedText(input.path);
    return paths.length > 0 ? conflict(paths, this.#loaded) : null;
  }

  /**
   * The variables that a form changes.
   * @param {any} root The form's tree of nodes.
   * @param {any[]} values The value of each node of `submitted(root)`.
   * @param {object} shown The data that the form would have without the user's input.
   * @param {string[]} onlyLocal The variables that reach the process only if they are submitted.
   */
  merge(root, values, shown, onlyLocal) {
    const merged = copyExact(this.#loaded);
    // A loop creates its output variable as null, and so does an input mapping whose source is missing.
    for (const name of onlyLocal) if (merged[name] === null) delete merged[name];
    for (const { path } of listsIn(root)) {
      const items = at(this.#stored, path);
      if (items !== undefined) write(merged, path, copyExact(items));
    }
    const fields = submitted(root).map((node, index) => ({ ...node, value: values[index] }));
    for (const { part, path, value } of fields) {
      if (part.type !== 'expression' && same(value, at(shown, path))) continue;
      write(merged, path, isMultiple(part) ? withUnseen(value, at(shown, path), at(merged, path)) : value);
    }
    for (const field of fields) if (isUnset(merged, field)) write(merged, field.path, field.value);
    const isPassedOn = (name) => onlyLocal.includes(name) && fields.some(({ path }) => path[0] === name);
    return Object.fromEntries(
      Object.entries(merged).filter(([name, value]) => isPassedOn(name) || !same(value, at(this.#loaded, [name]))),
    );
  }

  /** What to offer for a variable if the form is edited as JSON: the stored value, unless the user has changed it. */
  offer(name, data) {
    const isUntouched = Object.hasOwn(this.#loaded, name) && same(data[name], this.#initial[name]);
    return isUntouched ? this.#loaded[name] : data[name];
  }

  /** Like `merge`, for variables that were edited as JSON. It throws once for those that have changed meanwhile. */
  mergeJson(entered, current, onlyLocal) {
    const loaded = (name) => at(this.#loaded, [name]);
    const edited = Object.keys(entered).filter((name) => !same(entered[name], loaded(name)));
    const conflicts = edited.filter((name) => !same(loaded(name), at(current, [name]))).map((name) => [name]);
    for (const path of conflicts) put(this.#loaded, path, at(current, path));
    if (conflicts.length > 0) throw conflict(conflicts, current);
    const passedOn = onlyLocal.filter((name) => Object.hasOwn(entered, name)).map((name) => [name, current[name]]);
    return Object.fromEntries([...passedOn, ...edited.map((name) => [name, entered[name]])]);
  }
}
