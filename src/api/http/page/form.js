// Renders the linked form of a task or start event from its form-js schema. Components without a
// simple HTML control are edited as JSON.

import './documents.js';
import './feel.js';
import './form-controls.js';
import './form-data.js';
import './form-displays.js';
import './form-validation.js';
import './form-values.js';
import './markup.js';
import './template.js';
import './user-tasks.js';
import { make } from './dom.js';
import { jsonField } from './json.js';

const at = (data, path) => path.reduce((value, name) => value?.[name], data);

function put(data, path, value) {
  const last = path.at(-1);
  const inner = path.slice(0, -1).reduce((object, name) => (object[name] ??= {}), data);
  inner[last] = value;
}

/** The options of a component, or null if they come from an expression. */
function options(part, variables) {
  const given = part.values ?? (part.valuesKey ? variables[part.valuesKey] : null);
  if (!Array.isArray(given)) return null;
  return given.map((one) => (typeof one === 'object' ? one : { label: String(one), value: one }));
}

/** Components that hold no value, or only a computed one. */
const WITHOUT_VALUE = new Set(['button', 'expression', 'html', 'iframe', 'image', 'separator', 'spacer', 'table', 'documentPreview']);

const two = (number) => String(Math.trunc(number)).padStart(2, '0');

/** Serialises a time in the form's format: with the local offset, in UTC, or as entered. */
function serializeTime(value, kind, format) {
  if (!value || kind === 'date' || format === 'no_timezone') return value || null;
  const moment = new Date(kind === 'time' ? `${new Date().toLocaleDateString('sv')}T${value}` : value);
  if (format === 'utc_normalized') return `${moment.toISOString().slice(kind === 'time' ? 11 : 0, 16)}Z`;
  const offset = -moment.getTimezoneOffset();
  return `${value}${offset < 0 ? '-' : '+'}${two(Math.abs(offset) / 60)}:${two(Math.abs(offset) % 60)}`;
}

/** Converts a serialised time to the value of a date or time input. */
function inputTime(value, kind) {
  const text = String(value ?? '');
  if (kind === 'date') return text.slice(0, 10);
  if (kind === 'time') return text.slice(0, 5);
  return text.slice(0, 16);
}

const INPUT_TYPES = { email: 'email', phone: 'tel' };

/** Creates the control for a component, `{ input, read }`, or null if its type is unsupported. */
function control(part, value, variables) {
  const { validate: rules = {} } = part;
  const common = {
    required: rules.required && !part.conditional?.hide, disabled: part.disabled, readonly: part.readonly,
    minlength: rules.minLength, maxlength: rules.maxLength, pattern: rules.pattern, min: rules.min, max: rules.max,
  };
  const simple = (name, attributes, read) => {
    const input = make(name, { autocomplete: 'off', ...common, ...attributes });
    if (value !== null && value !== undefined) input.value = value;
    return { input, read: () => read(input.value) };
  };
  switch (part.type) {
    case 'textfield':
      return simple('input', { type: INPUT_TYPES[rules.validationType] ?? 'text' }, (text) => text);
    case 'textarea':
      return simple('textarea', { rows: 4 }, (text) => text);
    case 'number':
      return simple('input', { type: 'number', step: part.increment ?? 'any' }, (text) => {
        if (text === '') return null;
        return part.serializeToString ? text : Number(text);
      });
    case 'datetime': {
      const kind = part.subtype ?? 'date';
      value = inputTime(value, kind);
      return simple('input', { type: kind === 'datetime' ? 'datetime-local' : kind }, (text) => serializeTime(text, kind, part.timeSerializingFormat ?? 'utc_offset'));
    }
    case 'checkbox': {
      const input = make('input', { type: 'checkbox', disabled: part.disabled, required: common.required });
      input.checked = value === true;
      return { input, read: () => input.checked };
    }
    case 'select':
    case 'radio':
    case 'checklist':
    case 'taglist': {
      const choices = options(part, variables);
      if (!choices) return null;
      const several = part.type === 'checklist' || part.type === 'taglist';
      const input = make('select', { multiple: several, required: common.required, disabled: part.disabled });
      if (!several) input.append(make('option', { value: '' }, '–'));
      const chosen = new Set([value].flat().map((one) => JSON.stringify(one)));
      choices.forEach(({ label, value: one }, index) => {
        const option = make('option', { value: index }, label ?? String(one));
        option.selected = chosen.has(JSON.stringify(one));
        input.append(option);
      });
      const read = () => [...input.selectedOptions].filter((option) => option.value !== '').map((option) => choices[option.value].value);
      return { input, read: () => (several ? read() : read()[0] ?? null) };
    }
    default:
      return null;
  }
}

/**
 * Creates the fields of a schema, prefilled from variables. `read` returns their values as JSON.
 */
export function formFields(schema, variables) {
  const readers = [];
  const build = (part, outer) => {
    if (part.components && part.type !== 'dynamiclist') {
      const inner = part.path ? [...outer, ...part.path.split('.')] : outer;
      const group = make('fieldset', {}, ...part.components.map((one) => build(one, inner)));
      if (part.label) group.prepend(make('legend', {}, part.label));
      return group;
    }
    if (part.type === 'text') return make('p', { class: 'prose' }, part.text ?? '');
    const key = part.key ?? part.path;
    if (!key || WITHOUT_VALUE.has(part.type)) return '';
    const path = [...outer, ...key.split('.')];
    const value = at(variables, path) ?? part.defaultValue;
    const label = part.label || part.dateLabel || part.timeLabel || key;
    const made = control(part, value, variables);
    if (!made) {
      const field = jsonField(`${label}, as JSON`, JSON.stringify(value ?? null), false);
      readers.push((data) => put(data, path, JSON.parse(field.read())));
      return field.element;
    }
    if (!part.disabled) readers.push((data) => put(data, path, made.read()));
    const notes = [part.description, part.conditional?.hide && `Not needed if ${part.conditional.hide.replace(/^=/, '')}`];
    const note = notes.filter(Boolean).map((words) => make('span', { class: 'muted' }, words));
    const words = part.type === 'checkbox' ? [made.input, label] : [label, made.input];
    return make('label', { class: part.type === 'checkbox' ? 'tick' : 'line' }, ...words, ...note);
  };
  const element = make('div', { class: 'fields' }, ...(schema.components ?? []).map((part) => build(part, [])));
  return {
    element,
    read() {
      const data = {};
      for (const reader of readers) reader(data);
      return JSON.stringify(data);
    },
  };
}
