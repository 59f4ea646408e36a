// Runs in the browser. Fills in a form through its controls, with form-js or with the page's modules,
// and submits it. A step is `{ id, type, text }`, where `id` includes the indexes within lists.

const withoutSpace = (text) => text.replace(/\s/g, '');
const oneSpace = (text) => text.replace(/\s+/g, ' ');

function enter(input, text) {
  input.value = text;
  for (const name of ['input', 'change']) input.dispatchEvent(new Event(name, { bubbles: true }));
}

/** Performs the steps that work alike in both. Returns whether this was one. */
function commonStep(field, { type, text }) {
  const inputs = [...field.querySelectorAll('input, textarea')];
  if (['textfield', 'textarea', 'number'].includes(type)) enter(inputs[0], text);
  else if (['checkbox', 'radio', 'checklist'].includes(type)) inputs.at(text === 'last' ? -1 : 0)?.click();
  else return false;
  return true;
}

const buttonsOf = (field, word) =>
  [...field.querySelectorAll('button')].filter(
    (one) => !one.hidden && (one.ariaLabel ?? one.textContent).trim().toLowerCase().startsWith(word),
  );
const isLocked = (field) => field.querySelector('input, textarea, select')?.matches(':disabled, [readonly]');

/** Waits until form-js has run its effects, which follow a frame, and they have changed nothing. */
async function settled(form) {
  for (let before, quiet = 0; quiet < 2; quiet = before === form._getState() ? quiet + 1 : 0) {
    before = form._getState();
    await new Promise((resolve) => requestAnimationFrame(() => setTimeout(() => setTimeout(resolve))));
  }
}

async function referenceStep(form, field, step) {
  const { type, text } = step;
  if (type === 'add') return buttonsOf(field, 'add').at(-1)?.click();
  if (type === 'remove') return buttonsOf(field, 'remove')[0]?.click();
  if (field.matches('.fjs-disabled, .fjs-readonly') || commonStep(field, step)) return null;
  if (type === 'datetime') {
    const [date, time] = [/\d{4}-\d\d-\d\d/.exec(text)?.[0], /\d\d:\d\d/.exec(text)?.[0]];
    if (date) field.querySelector('.flatpickr-input')._flatpickr.setDate(new Date(`${date}T00:00`), true);
    await settled(form);
    if (!time) return null;
    const input = [...field.querySelectorAll('input.fjs-input')].at(-1);
    input.focus();
    enter(input, time);
    await settled(form);
    return input.blur();
  }
  // Selects and tag lists open a dropdown when they get the focus.
  field.querySelector('input').focus();
  await settled(form);
  [...field.querySelectorAll('.fjs-dropdownlist-item')]
    .at(text === 'last' ? -1 : 0)
    ?.dispatchEvent(new MouseEvent('mousedown', { bubbles: true }));
  await settled(form);
  return document.activeElement.blur();
}

function flatErrors(errors, id) {
  if (typeof errors?.[0] === 'string') return [[id, errors.map(oneSpace)]];
  return Object.entries(errors ?? {}).flatMap(([name, inner]) => flatErrors(inner, id ? `${id}_${name}` : name));
}

window.referenceForm = async (schema, variables, steps) => {
  const form = new window.FormViewer.Form({ container: document.body, debounce: false });
  try {
    await form.importSchema(schema, variables);
  } catch (error) {
    form.destroy();
    return `form-js cannot import it: ${error.message}`;
  }
  await settled(form);
  for (const step of steps) {
    const id = `fjs-form-${form._id}-${step.id}`;
    const field = ['', '-0', '-date', '-time']
      .map((end) => document.getElementById(id + end))
      .find(Boolean)
      ?.closest('.fjs-form-field');
    if (!field) continue;
    await referenceStep(form, field, step);
    await settled(form);
  }
  const texts = [...document.querySelectorAll('.fjs-form-field-text, .fjs-form-field-html')].map((view) => {
    for (const sheet of view.querySelectorAll('style')) sheet.remove();
    return withoutSpace(view.textContent);
  });
  const fields = form
    .get('formFieldInstanceRegistry')
    .getAll()
    .filter(({ id }) => !['default', 'expression'].includes(form.get('formFieldRegistry').get(id).type));
  const { data, errors } = form.submit();
  form.destroy();
  const invalid = flatErrors(errors);
  return {
    data: invalid.length > 0 ? null : JSON.parse(JSON.stringify(data)),
    errors: Object.fromEntries(invalid),
    texts,
    shown: fields.map(({ id, indexes }) => [id, ...Object.values(indexes ?? {})].join('_')).sort(),
  };
};

function ownStep(field, step) {
  const { type, text } = step;
  if (type === 'add') return buttonsOf(field, 'add').at(-1)?.click();
  if (type === 'remove') return buttonsOf(field, 'remove')[0]?.click();
  if (isLocked(field) || commonStep(field, step)) return null;
  if (type === 'datetime') return enter(field.querySelector('input'), text);
  const option = [...field.querySelectorAll('option')].slice(type === 'select' ? 1 : 0).at(text === 'last' ? -1 : 0);
  return option && enter(field.querySelector('select, input'), option.value);
}

window.ownForm = async (schema, variables, steps) => {
  const { formFields } = await import('/page/forms/form.js');
  const form = formFields(schema, variables);
  const { element } = form;
  document.body.replaceChildren(element);
  const idle = async () => {
    while (element.ariaBusy === 'true') await new Promise((resolve) => setTimeout(resolve, 2));
  };
  await idle();
  for (const step of steps) {
    const field = element.querySelector(`[data-component="${CSS.escape(step.id)}"]`);
    if (field) ownStep(field, step);
    await idle();
  }
  const texts = [...element.querySelectorAll('.prose, .html')].map((view) => {
    const content = view.matches('.html') ? view.firstChild.shadowRoot : view;
    // The page shows a link in place of an image from another origin.
    return withoutSpace(content.textContent.replace(/Image(: .*?)? \((on \S+|not available)\)/g, ''));
  });
  const components = [...element.querySelectorAll('[data-component]')];
  const data = await form.read().then(JSON.parse, () => null);
  const errors = components.map((one) => [
    one.dataset.component,
    [...one.querySelectorAll(':scope > .errors li')].map((error) => error.textContent),
  ]);
  return {
    data,
    errors: Object.fromEntries(errors.filter(([, messages]) => messages.length > 0)),
    texts,
    shown: components.map((one) => one.dataset.component).sort(),
  };
};
