// A Camunda Form: keeps its data, re-evaluates it after each change, and arranges its views.

import { upload } from './documents.js';
import { arrange, button, make, text } from '../dom.js';
import { FeelUnavailable, clearResults } from '../client/feel.js';
import { chosenFiles, fieldView, firstLine, hasControl } from './form-controls.js';
import { initialize, isList, resolve, submitted } from './form-data.js';
import { displayView } from './form-displays.js';
import { Edits, changedMeanwhile } from './form-edits.js';
import { validate } from './form-validation.js';
import { at, isField, put, same } from './form-values.js';
import { parseExact, parseJson, refuseRounded } from '../client/numbers.js';
import { jsonField } from '../ui/json.js';

const COLUMNS = 16;
const UNCOLLAPSED_ITEMS = 5;
const NO_FEEL = 'This cluster does not evaluate the expressions of this form';
let forms = 0;

const initialData = (schema, variables) => initialize(schema, [], parseJson(JSON.stringify(variables)));

/** The components of a container, in the rows of its layout. */
function rowsView(_, form) {
  const element = make('div', { class: 'rows' });
  const rows = new Map();
  const update = (node) => {
    const shown = node.children.filter(({ part }) => part.type !== 'expression');
    const byRow = Map.groupBy(shown, ({ part, id }) => part.layout?.row ?? id);
    for (const [name, children] of byRow) {
      if (!rows.has(name)) rows.set(name, make('div', { class: 'row' }));
      arrange(
        rows.get(name),
        children.map((child) => form.show(child, componentView)),
      );
    }
    arrange(
      element,
      [...byRow.keys()].map((name) => rows.get(name)),
    );
  };
  return { element, update };
}

function groupView(first, form) {
  const legend = make('legend');
  const content = (isList(first.part) ? listView : rowsView)(first, form);
  const element = make(
    'fieldset',
    { class: first.part.showOutline === false ? 'plain' : null },
    legend,
    content.element,
  );
  element.style.setProperty('--align', { center: 'center', end: 'end' }[first.part.verticalAlignment] ?? 'start');
  const update = (node) => {
    text(legend, firstLine(node.label));
    content.update(node);
  };
  return { element, update };
}

function listView(first, form) {
  let node = first;
  const { allowAddRemove = true, disableCollapse, nonCollapsedItems } = node.part;
  const limit = disableCollapse ? Infinity : nonCollapsedItems || UNCOLLAPSED_ITEMS;
  const items = make('div', { class: 'items' });
  const collapse = (isCollapsed) => {
    items.classList.toggle('collapsed', isCollapsed);
    text(toggle, isCollapsed ? 'Expand all' : 'Collapse');
  };
  const toggle = button('Collapse', () => collapse(!items.classList.contains('collapsed')));
  items.addEventListener('expand', () => collapse(false));
  const add = button('Add new', () => {
    collapse(false);
    form.addItem(node);
  });
  const itemView = (item) => {
    const [content, index] = [rowsView(item, form), item.path.at(-1)];
    const remove = button('Remove', () => {
      add.focus();
      form.removeItem(node, index);
    });
    remove.ariaLabel = `Remove item ${index + 1}`;
    const update = (next) => {
      Object.assign(remove, { hidden: !allowAddRemove, disabled: next.isLocked });
      content.update(next);
    };
    return { element: make('div', { class: index < limit ? 'item' : 'item extra' }, content.element, remove), update };
  };
  const update = (next) => {
    node = next;
    Object.assign(add, { hidden: !allowAddRemove, disabled: node.isLocked });
    toggle.hidden = node.children.length <= limit;
    arrange(
      items,
      node.children.map((item) => form.show(item, itemView)),
    );
  };
  return { element: make('div', {}, items, make('div', { class: 'bar' }, add, toggle)), update };
}

function componentView(node, form) {
  const { part } = node;
  const isGroup = part.type === 'group' || part.type === 'dynamiclist';
  const view = (isGroup ? groupView : isField(part) && hasControl(part) ? fieldView : displayView)(node, form);
  view.element.classList.add('component');
  if (part.id) view.element.dataset.component = [part.id, ...node.indexes].join('_');
  if (part.layout?.columns > 0)
    view.element.style.setProperty('--flex', `0 1 calc(${part.layout.columns / COLUMNS} * (100% + 1rem) - 1rem)`);
  return view;
}

class Form {
  #id = `form${(forms += 1)}`;
  #views = new Map();
  #previousViews;
  #loading = [];
  /** The ids of the fields that the user changed. Other fields show their errors only if they have a value. */
  #touched = new Set();
  #showsAllErrors = false;
  #version = 0;
  #updating = null;
  #content = make('div');
  #notes = make('div', { role: 'status' });
  #schema;
  #initial;
  #data;
  #edits;
  #root;
  /** The document reference of each file that was uploaded. */
  #uploads = new Map();
  /** The JSON field that replaces the form if its expressions cannot be evaluated. */
  #fallback = null;
  /** @type {Map<string, string>} The text in each tag list that is no tag yet, by the field's path. */
  unfinished;

  constructor(schema, variables, draft) {
    this.#schema = schema;
    this.unfinished = new Map(draft?.unfinished);
    this.element = make('div', { class: 'form' }, this.#notes, this.#content);
    this.element.addEventListener('keydown', (event) => {
      // Enter would submit a form that is only partly filled in.
      if (event.key === 'Enter' && event.target.matches('input:not([type=file]), select')) event.preventDefault();
    });
    clearResults();
    // JSON has all values, so only a comparison with the variables of its time shows which were edited.
    this.#load(draft?.variables ? parseExact(draft.variables) : variables, draft?.inputs ?? []);
    if (draft?.json === undefined) this.#changed();
    else this.#editAsJson(draft.json);
  }

  reset = () => {
    this.#load(this.#edits.variables, []);
    this.#touched.clear();
    this.unfinished.clear();
    this.#views.clear();
    this.#showsAllErrors = false;
    this.#edited();
  };

  /** Starts from these variables, with the user's inputs on top. */
  #load(variables, inputs) {
    this.#initial = initialData(this.#schema, variables);
    this.#edits = new Edits(variables, this.#initial, inputs);
    this.#data = structuredClone(this.#initial);
    for (const { path, value } of inputs) put(this.#data, path, value);
  }

  /** What the user has entered, for another form to continue with. Null if nothing. */
  draft() {
    if (this.#fallback) return { ...this.#fallback.draft(), variables: JSON.stringify(this.#edits.variables) };
    const inputs = this.#edits.inputs(this.#data);
    const unfinished = [...this.unfinished].filter(([, typed]) => typed);
    return inputs.length > 0 || unfinished.length > 0 ? { inputs, unfinished } : null;
  }

  isEdited({ path, value }) {
    return !same(value, at(this.#edits.untouched, path));
  }

  /** Not every edit has an event of its own, or has it after the data has changed. */
  #edited() {
    this.#changed();
    this.element.dispatchEvent(new Event('input', { bubbles: true }));
  }

  change(node, value) {
    put(this.#data, node.path, value);
    this.#touched.add(node.id);
    this.#edits.touch(node.path);
    this.#edited();
  }

  addItem({ part, path }) {
    initialize(part, [...path, at(this.#data, path).push({}) - 1], this.#data);
    this.#edits.addItem(path, at(this.#data, path).at(-1));
    this.#edited();
  }

  removeItem({ id, path }, index) {
    at(this.#data, path).splice(index, 1);
    this.#edits.removeItem(path, index);
    // The later items move up, so their views no longer match.
    for (const known of this.#views.keys()) if (known.startsWith(`${id}-`)) this.#views.delete(known);
    for (const place of this.unfinished.keys())
      if (place.startsWith(`${path.join('.')}.`)) this.unfinished.delete(place);
    this.#edited();
  }

  /** Updates the view of a node, which `create` makes if there is none, and returns its element. */
  show(node, create) {
    const view = this.#previousViews.get(node.id) ?? create(node, this);
    this.#views.set(node.id, view);
    this.#loading.push(view.update(node));
    return view.element;
  }

  #changed() {
    this.#version += 1;
    this.element.ariaBusy = true;
    this.#updating ??= this.#update()
      .catch((error) => this.#failed(error))
      .finally(() => {
        this.#updating = null;
        this.element.ariaBusy = false;
      });
  }

  /** Evaluates and renders until the result is that of the user's latest input. */
  async #update(isSubmitting = false) {
    for (let version = -1; version !== this.#version;) {
      version = this.#version;
      const { root, data, problems } = await resolve(this.#schema, this.#id, {
        initial: this.#initial,
        data: this.#data,
        isSubmitting,
      });
      if (version !== this.#version) continue;
      [this.#root, this.#data, this.#previousViews, this.#views] = [root, data, this.#views, new Map()];
      arrange(this.#content, [this.show(root, rowsView)]);
      this.#validate();
      const notes = [...problems].map(([source, error]) => `The expression “${source}” is invalid: ${error}`);
      if (problems.unavailable)
        notes.push(`${NO_FEEL}, so its texts show them unevaluated. ${problems.unavailable.message}`);
      this.#note(notes);
      await Promise.all(this.#loading.splice(0));
    }
  }

  #note(messages) {
    if (this.#notes.textContent !== messages.join(''))
      this.#notes.replaceChildren(...messages.map((message) => make('p', { class: 'warn' }, message)));
  }

  #failed(error) {
    if (!(error instanceof FeelUnavailable)) return this.#note([`The form could not be evaluated: ${error.message}`]);
    const names = Object.keys(initialize(this.#schema, [], {}));
    const values = Object.fromEntries(names.map((name) => [name, this.#edits.offer(name, this.#data)]));
    return this.#editAsJson(JSON.stringify(values, null, 2), error.message);
  }

  #editAsJson(json, cause = '') {
    this.#fallback = jsonField('The values of the form, as JSON', json);
    this.#content.replaceChildren(this.#fallback.element);
    this.#note([`${NO_FEEL}, so its values are edited as JSON and not validated. ${cause}`]);
  }

  /** Shows the errors of the fields, and returns the invalid ones. */
  #validate() {
    return submitted(this.#root)
      .map((node) => {
        const view = this.#views.get(node.id);
        const problem = view?.problem?.();
        const errors = problem ? [problem] : validate(node.part, node.rules, node.value);
        const hasValue = Boolean(node.value) && node.value.length !== 0;
        view?.showErrors(this.#showsAllErrors || hasValue || this.#touched.has(node.id) ? errors : []);
        return { node, view, errors };
      })
      .filter(({ errors }) => errors.length > 0);
  }

  async #documentOf(entry) {
    const file = chosenFiles.get(entry?.pendingFile);
    if (!file) return entry;
    if (!this.#uploads.has(file)) this.#uploads.set(file, await upload(file));
    return this.#uploads.get(file);
  }

  async #valueOf({ part, value }) {
    if (part.type !== 'filepicker' || !Array.isArray(value)) return value;
    return Promise.all(value.map((one) => this.#documentOf(one)));
  }

  /** Validates the form and uploads its files. Returns its `root`, and the `values` of the submitted nodes. */
  async #result() {
    // If the first evaluation failed, the user has not seen the fields yet.
    const wasShown = this.#root !== undefined;
    clearResults();
    this.#showsAllErrors = wasShown;
    await this.#update(wasShown).catch((error) => {
      this.#failed(error);
      throw error;
    });
    if (!wasShown) throw new Error('The form has now been loaded. Fill it in, and submit it again.');
    const invalid = this.#validate();
    if (invalid.length > 0) {
      const [{ node, view, errors }] = invalid;
      view?.element.dispatchEvent(new Event('expand', { bubbles: true }));
      view?.focus();
      const others = invalid.length > 1 ? ` ${invalid.length} fields are invalid.` : '';
      throw new Error(
        `${firstLine(node.dateLabel || node.timeLabel || node.label) || node.part.key}: ${errors[0]}${others}`,
      );
    }
    const root = this.#root;
    const values = [];
    for (const node of submitted(root)) values.push(await this.#valueOf(node));
    return { root, values };
  }

  /** Returns the values of the form as JSON, as form-js submits them. Throws if a field is invalid. */
  async read() {
    await this.#updating;
    if (this.#fallback) return this.#fallback.read();
    const { root, values } = await this.#result();
    const all = {};
    submitted(root).forEach((node, index) => put(all, node.path, values[index]));
    return JSON.stringify(all, refuseRounded);
  }

  /**
   * Gives the fields that the user has not changed their current values, so that computed ones follow.
   * Throws if that changes an editable one, because leaving a box unticked is an answer too.
   */
  async #rebase(variables) {
    const answers = submitted(this.#root).filter(({ part, isLocked }) => !isLocked && part.type !== 'expression');
    if (!same(variables, this.#edits.variables)) {
      this.#load(variables, this.#edits.inputs(this.#data));
      this.#changed();
      await this.#updating;
    }
    const error = this.#edits.unseenChanges(this.#data);
    const unseen = answers.filter(({ path, value }) => !same(value, at(this.#data, path))).map(({ path }) => path);
    if (unseen.length > 0) {
      const message = `${changedMeanwhile(unseen, this.#data)} Check the form, and submit it again.`;
      throw new Error(error ? `${error.message} ${message}` : message);
    }
    if (error) throw error;
  }

  /**
   * Like `read`, but returns only the variables that the form changes, merged into their current values.
   * @param {() => Promise<{ variables: object, onlyLocal: string[] }>} load Reads those, as `variablesOf` does.
   */
  async changes(load) {
    await this.#updating;
    if (this.#fallback) {
      const entered = parseExact(this.#fallback.read());
      const { variables, onlyLocal } = await load();
      return JSON.stringify(this.#edits.mergeJson(entered, variables, onlyLocal), refuseRounded);
    }
    // An upload may take long, and the variables would be outdated after it.
    await this.#result();
    const { variables, onlyLocal } = await load();
    await this.#rebase(variables);
    const version = this.#version;
    const { root, values } = await this.#result();
    const without = { initial: this.#initial, data: this.#edits.untouched, isSubmitting: false };
    const { data: shown } = await resolve(this.#schema, this.#id, without);
    if (version !== this.#version) throw new Error('The form was edited while it was submitted. Submit it again.');
    return JSON.stringify(this.#edits.merge(root, values, shown, onlyLocal), refuseRounded);
  }
}

/**
 * Creates the fields of a form, prefilled from variables: `{ element, read(), changes(load), draft() }`. The
 * `form` element around them must have `noValidate`.
 */
export const formFields = (schema, variables, draft = null) => new Form(schema, variables, draft);
