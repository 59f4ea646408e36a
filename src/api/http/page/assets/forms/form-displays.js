// The components of a form that have no value. A view is `{ element, update(node) }`, and `update`
// may return a promise.

import { download } from './documents.js';
import { make, text } from '../dom.js';
import { firstLine, whenChanged } from './form-controls.js';
import { isObject } from './form-values.js';
import { externalLink, image, markdownToHtml, sanitize } from './markup.js';

const PREVIEWED = /^image\/(png|jpeg|gif|webp|avif|bmp)$/;

/** A view whose content is rebuilt by `build` whenever one of these properties of its node changes. */
const rebuilt = (names, build, kind) => () => {
  const element = make('div', { class: kind });
  const show = whenChanged(async (properties) => element.replaceChildren(...(await build(properties))));
  return {
    element,
    update: (node) => show(Object.fromEntries(names.map((name) => [name, node[name] ?? node.part[name]]))),
  };
};

async function markdown({ text: source }) {
  try {
    return (await sanitize(await markdownToHtml(String(source ?? '')), false)).nodes;
  } catch (error) {
    return [
      make('p', { class: 'pre' }, source),
      make('p', { class: 'muted' }, `This text could not be formatted: ${error.message}`),
    ];
  }
}

/** Its styles apply only within a shadow root, and `.html` keeps it from painting outside its box. */
async function html({ content }) {
  const { nodes, css } = await sanitize(String(content ?? ''), true);
  const host = make('div');
  const sheet = new CSSStyleSheet();
  sheet.replaceSync(`img { max-width: 100% } ${css}`);
  const root = host.attachShadow({ mode: 'open' });
  root.adoptedStyleSheets = [sheet];
  root.append(...nodes);
  // Authors choose their colours for a light background.
  host.classList.toggle('paper', css !== '' || root.querySelector('[style]') !== null);
  return [host];
}

const title = (label) => make('div', { class: 'name' }, firstLine(label));

function frame({ label, url }) {
  const link = externalLink(firstLine(url), `Open ${firstLine(url)} in a new tab`);
  return [title(label), link.href ? link : 'No content to show.'];
}

function documentItem(reference) {
  const { fileName, contentType } = reference.metadata;
  const button = make('button', { type: 'button' }, `Download ${fileName}`);
  const item = make('div', { class: 'document' }, button);
  const use = (action) =>
    download(reference)
      .then((content) => {
        const address = URL.createObjectURL(content);
        return action(address).finally(() => URL.revokeObjectURL(address));
      })
      .catch((error) => item.append(make('p', { class: 'bad' }, `${fileName} could not be loaded: ${error.message}`)));
  button.addEventListener('click', () => use(async (href) => make('a', { href, download: fileName }).click()));
  if (PREVIEWED.test(contentType)) use((src) => item.appendChild(make('img', { src, alt: fileName })).decode());
  return item;
}

function documents({ label, dataSource, maxHeight }) {
  const references = [dataSource].flat().filter((one) => one?.documentId && one.metadata?.fileName);
  const items = references.map(documentItem);
  if (maxHeight > 0) for (const item of items) item.style.setProperty('--height', `${maxHeight}px`);
  return [title(label), ...(items.length > 0 ? items : [make('p', { class: 'muted' }, 'No documents.')])];
}

const cellText = (value) => (typeof value === 'object' && value !== null ? JSON.stringify(value) : String(value ?? ''));
const isColumn = (column) => isObject(column) && typeof column.key === 'string';

function compare(a, b) {
  if ([a, b].every((one) => ['number', 'bigint'].includes(typeof one))) return Number(a > b) - Number(a < b);
  return cellText(a).localeCompare(cellText(b));
}

/** A table with pages. A column's header sorts ascending, then descending, then not at all. */
function table({ label, columns: fixed, columnsExpression: computed, dataSource, rowCount }) {
  const columns = [computed, fixed].find((list) => Array.isArray(list) && list.every(isColumn)) ?? [];
  const items = Array.isArray(dataSource) ? dataSource.filter((item) => item !== null) : [];
  const size = rowCount > 0 ? rowCount : Math.max(items.length, 1);
  const pages = Math.ceil(items.length / size);
  let [page, sorted, direction] = [0, null, 0];
  const body = make('tbody');
  const status = make('span');
  const button = (word, action) => {
    const made = make('button', { type: 'button', 'data-repeats': '' }, word);
    made.addEventListener('click', () => {
      action();
      show();
    });
    return made;
  };
  const headers = columns.map((column) =>
    make(
      'th',
      { scope: 'col' },
      button(column.label || column.key, () => {
        direction = column === sorted ? { 1: -1, '-1': 0, 0: 1 }[direction] : 1;
        [page, sorted] = [0, column];
      }),
    ),
  );
  const turn = (word, step) =>
    button(word, () => {
      page = Math.min(Math.max(page + step, 0), pages - 1);
    });
  function show() {
    const ordered = direction ? items.toSorted((a, b) => direction * compare(a[sorted.key], b[sorted.key])) : items;
    const cells = (item) =>
      columns.map(({ key }, index) => make(index ? 'td' : 'th', { scope: !index && 'row' }, cellText(item[key])));
    body.replaceChildren(
      ...ordered.slice(page * size, (page + 1) * size).map((item) => make('tr', {}, ...cells(item))),
    );
    if (items.length === 0)
      body.append(make('tr', { class: 'empty' }, make('td', { colspan: columns.length }, 'Nothing to show.')));
    headers.forEach((header, index) => {
      header.ariaSort = columns[index] === sorted && direction ? (direction > 0 ? 'ascending' : 'descending') : null;
    });
    text(status, `Page ${page + 1} of ${pages}`);
  }
  show();
  const whole = make(
    'table',
    {},
    make('caption', {}, firstLine(label) || 'Table'),
    make('thead', {}, make('tr', {}, ...headers)),
    body,
  );
  return [
    make('div', { class: 'scroll' }, whole),
    make('div', { class: 'bar pager', hidden: pages < 2 }, status, turn('Previous', -1), turn('Next', 1)),
  ];
}

function formButton({ part }, form) {
  const isReset = part.action === 'reset';
  const button = make('button', { type: isReset ? 'button' : 'submit' });
  if (isReset) button.addEventListener('click', form.reset);
  return {
    element: make('div', {}, button),
    update: (node) => text(button, firstLine(node.label) || (isReset ? 'Reset' : 'Submit')),
  };
}

function spacer({ height }) {
  const space = make('div');
  space.style.height = `${Number(height ?? 60)}px`;
  return [space];
}

const VIEWS = new Map(
  Object.entries({
    text: rebuilt(['text'], markdown, 'prose'),
    html: rebuilt(['content'], html, 'html'),
    image: rebuilt(['source', 'alt'], ({ source, alt }) => [image(firstLine(source), firstLine(alt))]),
    iframe: rebuilt(['label', 'url'], frame),
    documentPreview: rebuilt(['label', 'dataSource', 'maxHeight'], documents),
    table: rebuilt(['label', 'columns', 'columnsExpression', 'dataSource', 'rowCount'], table),
    separator: rebuilt([], () => [make('hr')]),
    spacer: rebuilt(['height'], spacer),
    button: formButton,
  }),
);

const unsupported = rebuilt(['type'], ({ type }) => [
  make('p', { class: 'warn' }, `A component of type “${type}” is unknown or has no key. It submits nothing.`),
]);

export const displayView = (node, form) => (VIEWS.get(node.part.type) ?? unsupported)(node, form);
