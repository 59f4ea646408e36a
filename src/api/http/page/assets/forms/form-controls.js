// The input components of a form. Each is created once for a node, and then updated in place, so
// that the focus and unfinished input survive. A control is `{ element, update(node), problem() }`.

import { checkDigits } from '../client/numbers.js';
import { button, make, text } from '../dom.js';
import { localTime } from '../format.js';
import { decimalText } from '../input.js';
import { has, same, timeFromInput, timeToInput, toNumber } from './form-values.js';

const INPUT_TYPES = { email: 'email', phone: 'tel' };

/** The value of a half-entered date or time. A browser does not reveal its parts, so a draft has only this. */
const INCOMPLETE = 'incomplete';

/** The files that the user has chosen, by the `pendingFile` of a value. They last until a reload. */
export const chosenFiles = new Map();

/** A control that is one input. `read` converts its text to a value, and `write` a value to text. */
function typed(input, change, read = (value) => value, write = (value) => value ?? '') {
  input.autocomplete = 'off';
  input.addEventListener('input', () => change(read(input.value)));
  const update = (node) => {
    const shown = write(node.value);
    // Setting even the same text would clear an incomplete date.
    if (!same(read(input.value), node.value) && input.value !== shown) input.value = shown;
    input.readOnly = node.isLocked;
    input.disabled = Boolean(node.part.disabled);
  };
  return { element: input, update };
}

/** The number that is `steps` increments away from the one in a field. The browser's arithmetic is decimal. */
function stepped({ increment, decimalDigits }, value, steps) {
  const step = increment || (decimalDigits > 0 ? `1e-${decimalDigits}` : null);
  // Steps count from the attribute `value`, so without an increment the fraction stays.
  const input = make('input', step ? { type: 'number', step } : { type: 'number', value });
  input.value = value;
  input.stepUp(steps);
  return input.value;
}

/** A text that is no number stays the value, so that it is not lost. The problem keeps it from being submitted. */
function number(part, change) {
  const input = make('input', { class: 'number' });
  const parse = (typed) => {
    if (!typed.trim()) return { value: null };
    try {
      const decimal = decimalText(typed);
      if (!part.serializeToString) checkDigits(decimal);
      return { value: toNumber(part, decimal) };
    } catch (error) {
      return { value: typed, problem: error.message };
    }
  };
  const read = (typed) => parse(typed).value;
  const problem = () => parse(input.value).problem;
  input.addEventListener('keydown', (event) => {
    const steps = { ArrowUp: 1, ArrowDown: -1 }[event.key];
    if (!steps || input.readOnly || problem()) return;
    event.preventDefault();
    input.value = stepped(part, String(read(input.value) ?? 0), steps);
    change(read(input.value));
  });
  return { ...typed(input, change, read), problem };
}

function datetime(part, change, current, form) {
  const { subtype = 'date' } = part;
  const input = make('input', { type: subtype === 'datetime' ? 'datetime-local' : subtype });
  const today = `${localTime(new Date()).slice(0, 10)}${subtype === 'date' ? '' : 'T00:00'}`;
  if (subtype !== 'time') input.max = subtype === 'date' ? '9999-12-31' : '9999-12-31T23:59';
  if (subtype !== 'time' && part.disallowPassedDates) input.min = today;
  if (subtype !== 'date' && part.timeInterval > 0) input.step = part.timeInterval * 60;
  // Neither starting nor clearing an incomplete date causes an input event.
  input.addEventListener('keyup', ({ key }) => {
    if (input.validity.badInput) change(INCOMPLETE);
    else if (current().value === INCOMPLETE && ['Backspace', 'Delete'].includes(key)) change(null);
  });
  const problem = () => {
    if (input.validity.badInput)
      return subtype === 'datetime' ? 'Date and time must both be entered.' : `The ${subtype} is incomplete.`;
    if (current().value === INCOMPLETE) return 'Your input was incomplete. Enter it again, or press Delete for none.';
    if (!form.isEdited(current())) return false;
    if (subtype !== 'time' && input.value.startsWith('0')) return 'The year must have four digits.';
    return input.validity.rangeUnderflow && 'The date must not be in the past.';
  };
  return {
    ...typed(
      input,
      change,
      (value) => timeFromInput(part, value),
      (value) => timeToInput(part, value),
    ),
    problem,
  };
}

function checkbox(_, change) {
  const input = make('input', { type: 'checkbox' });
  input.addEventListener('change', () => change(input.checked));
  return {
    element: input,
    update: (node) => Object.assign(input, { checked: node.value === true, disabled: node.isLocked }),
  };
}

/** Calls `build` only if its argument differs from the previous one. */
export function whenChanged(build) {
  let previous;
  let result;
  return (value) => {
    if (result === undefined || !same(value, previous)) result = [build(value)];
    previous = value;
    return result[0];
  };
}

const listOf = (value) => (Array.isArray(value) ? value : []);
const without = (values, value) => listOf(values).filter((one) => !same(one, value));

function select(_, change, current) {
  const input = make('select');
  input.addEventListener('change', () => change(current().options[input.selectedIndex - 1]?.value ?? null));
  const offer = whenChanged((options) =>
    input.replaceChildren(new Option('–', ''), ...options.map(({ label }) => new Option(label))),
  );
  const update = ({ options, value, isLocked }) => {
    offer(options);
    input.selectedIndex = options.findIndex((option) => same(option.value, value)) + 1;
    input.disabled = isLocked;
  };
  return { element: input, update };
}

/** Radio buttons or checkboxes. */
function choices(part, change, current) {
  const isRadio = part.type === 'radio';
  const element = make('div', { role: isRadio ? 'radiogroup' : 'group', class: 'choices' });
  const offer = whenChanged((options) =>
    element.replaceChildren(
      ...options.map(({ label, value }) => {
        const input = make('input', { type: isRadio ? 'radio' : 'checkbox', name: current().id });
        input.addEventListener('change', () =>
          change(isRadio ? value : [...without(current().value, value), ...(input.checked ? [value] : [])]),
        );
        return make('label', {}, input, label);
      }),
    ),
  );
  const update = ({ options, value, isLocked }) => {
    offer(options);
    element.querySelectorAll('input').forEach((input, index) => {
      Object.assign(input, { checked: has(isRadio ? [value] : value, options[index].value), disabled: isLocked });
    });
  };
  return { element, update };
}

/** The chosen options as buttons that remove them, and a text input that suggests the others. */
function taglist(_, change, current, form) {
  const tags = make('span', { class: 'tags' });
  const suggestions = make('datalist', { id: `${current().id}-options` });
  const input = make('input', { list: suggestions.id, autocomplete: 'off', placeholder: 'Add…' });
  const place = current().path.join('.');
  input.value = form.unfinished.get(place) ?? '';
  const remaining = () => current().options.filter((option) => !has(current().value, option.value));
  const add = (matches) => {
    const option = remaining().find(({ label }) => matches(label.toLowerCase(), input.value.toLowerCase()));
    if (!option || input.value === '') return;
    input.value = '';
    form.unfinished.delete(place);
    change([...listOf(current().value), option.value]);
  };
  // Choosing a suggestion adds it at once. Typed text may be the start of a longer label.
  input.addEventListener('input', (event) => {
    form.unfinished.set(place, input.value);
    if (!/^(insertText|delete)/.test(event.inputType ?? '')) add((label, entered) => label === entered);
    if (input.ariaInvalid === 'true') change(current().value);
  });
  input.addEventListener('keydown', (event) => {
    if (event.key !== 'Enter') return;
    add((label, entered) => label === entered);
    add((label, entered) => label.includes(entered));
  });
  const show = whenChanged(({ options, value, isLocked }) => {
    suggestions.replaceChildren(...remaining().map(({ label }) => new Option(label)));
    tags.replaceChildren(
      ...listOf(value).map((one) => {
        const label = options.find((option) => same(option.value, one))?.label ?? JSON.stringify(one);
        const remove = () => {
          input.focus();
          change(without(current().value, one));
        };
        return button(`${label} ×`, remove, { 'aria-label': `Remove ${label}`, disabled: isLocked });
      }),
    );
    input.disabled = isLocked;
  });
  return {
    element: make('div', { class: 'taglist' }, tags, input, suggestions),
    input,
    update: ({ options, value, isLocked }) => show({ options, value, isLocked }),
    problem: () => !input.disabled && input.value !== '' && `“${input.value}” is not added. Press Enter, or clear it.`,
  };
}

/** Until the form is submitted, the value only describes the files. */
function filepicker(_, change) {
  const input = make('input', { type: 'file' });
  const remark = make('p', { class: 'warn' });
  input.addEventListener('change', () => {
    const chosen = [...input.files].map((file) => {
      const pendingFile = String(Math.random());
      chosenFiles.set(pendingFile, file);
      return { pendingFile, metadata: { fileName: file.name, contentType: file.type, size: file.size } };
    });
    text(remark, '');
    change(chosen.length > 0 ? chosen : null);
  });
  const update = ({ value, accept, multiple, isLocked }) => {
    const shown = new DataTransfer();
    const files = listOf(value).flatMap((one) => (one?.pendingFile ? [chosenFiles.get(one.pendingFile)] : []));
    if (files.includes(undefined)) {
      text(
        remark,
        `A reload does not keep files. Choose ${value.map((one) => one.metadata.fileName).join(', ')} again.`,
      );
      change(null);
    } else for (const file of files) shown.items.add(file);
    Object.assign(input, { files: shown.files, accept: accept ?? '', multiple: multiple === true, disabled: isLocked });
  };
  return { element: make('div', {}, input, remark), input, update };
}

/** @type {Map<string, Function>} */
const CONTROLS = new Map(
  Object.entries({
    textfield: (part, change) =>
      typed(make('input', { type: 'text', inputmode: INPUT_TYPES[part.validate?.validationType] }), change),
    textarea: (_, change) => typed(make('textarea', { rows: 3 }), change),
    number,
    datetime,
    checkbox,
    select,
    radio: choices,
    checklist: choices,
    taglist,
    filepicker,
  }),
);

export const hasControl = (part) => CONTROLS.has(part.type);

export const firstLine = (value) => String(value ?? '').split('\n')[0];

function labelOf({ part, label, dateLabel, timeLabel }) {
  const labels = { date: [dateLabel], time: [timeLabel], datetime: [dateLabel, timeLabel] }[part.subtype ?? 'date'];
  return part.type === 'datetime' ? (labels ?? []).map(firstLine).filter(Boolean).join(', ') : firstLine(label);
}

/** Creates the view of a field: its control with label, adorners, description and errors. */
export function fieldView(first, form) {
  let node = first;
  const { id, part } = node;
  const change = (value) => {
    node = { ...node, value };
    form.change(node, value);
  };
  const control = CONTROLS.get(part.type)(part, change, () => node, form);
  const input = control.input ?? control.element;
  const label = make(input.matches('div') ? 'span' : 'label', {
    id: `${id}-label`,
    for: !input.matches('div') && id,
    class: 'name',
  });
  const [prefix, suffix] = [make('span', { class: 'adorner' }), make('span', { class: 'adorner' })];
  const description = make('div', { id: `${id}-description`, class: 'muted' });
  const errors = make('ul', { id: `${id}-errors`, class: 'errors' });
  input.id = id;
  input.setAttribute('aria-describedby', `${description.id} ${errors.id}`);
  const parts =
    part.type === 'checkbox'
      ? [make('div', {}, input, label)]
      : [label, make('div', { class: 'control' }, prefix, control.element, suffix)];
  const showErrors = whenChanged((messages) => {
    errors.replaceChildren(...messages.map((message) => make('li', { class: 'bad' }, message)));
    input.ariaInvalid = messages.length > 0;
  });
  return {
    element: make('div', {}, ...parts, description, errors),
    problem: control.problem,
    showErrors,
    focus: () => (input.querySelector('input') ?? input).focus(),
    update(next) {
      node = next;
      control.update(node);
      text(label, labelOf(node));
      input.ariaLabel = labelOf(node) || part.key;
      label.classList.toggle('required', Boolean(node.rules.required));
      if (part.type !== 'checklist') input.ariaRequired = Boolean(node.rules.required);
      text(prefix, firstLine(node.prefixAdorner));
      text(suffix, firstLine(node.suffixAdorner));
      text(description, firstLine(node.description));
    },
  };
}
