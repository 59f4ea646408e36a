// Collapsible blocks with a table, as the explanations use them.

import { arrange, make } from '../dom.js';

/** A scrollable table. `head` has the column names, and `body` the rows. */
export function table(caption, head, body, kind) {
  for (const { cells } of body) head.forEach((name, index) => cells[index]?.setAttribute('data-label', name));
  const columns = make('tr', {}, ...head.map((name) => make('th', { scope: 'col' }, name)));
  const grid = make(
    'table',
    { class: kind },
    make('caption', {}, caption),
    make('thead', {}, columns),
    make('tbody', {}, ...body),
  );
  return make('div', { class: 'scroll', role: 'region', 'aria-label': caption, tabindex: 0 }, grid);
}

/** A table row. The first cell is its header. */
export const row = (kind, first, ...rest) =>
  make(
    'tr',
    { class: kind },
    make('th', { scope: 'row' }, first),
    ...rest.map((cell) => make('td', {}, ...[cell].flat())),
  );

/** A value or an expression. */
export const literal = (value) => make('code', { class: 'pre' }, value);

function variable({ name, value, isTruncated, similarName }) {
  if (value !== null) return make('div', {}, literal(`${name} = ${value}${isTruncated ? '…' : ''}`));
  const similar = similarName ? ` Did you mean “${similarName}”?` : '';
  return make('div', { class: 'warn' }, `There is no variable “${name}”.${similar}`);
}

/** The variables that an expression read, and its warnings about anything else. */
export const valuesRead = ({ variables = [], warnings = [] }) => [
  ...variables.map(variable),
  ...warnings
    .filter((warning) => !warning.startsWith('[NO_VARIABLE_FOUND]'))
    .map((warning) => make('div', { class: 'warn' }, warning)),
];

/**
 * Updates a container to the given blocks, `{ key, summary, fill }`. A block stays as it is while
 * its key is present. `fill` returns its content when it is first opened; the first block starts open.
 */
export function blocks(container, wanted) {
  const known = new Map([...container.children].map((block) => [block.dataset.key, block]));
  const all = wanted.map((one, index) => known.get(one.key) ?? block(one, index === 0));
  arrange(container, all);
}

function block({ key, summary, fill }, isOpen) {
  const content = make('div');
  const details = make('details', { 'data-key': key }, make('summary', {}, ...summary), content);
  let isFilled = false;
  details.addEventListener('toggle', async () => {
    if (!details.open || isFilled) return;
    try {
      content.replaceChildren(...(await fill()));
      isFilled = true;
    } catch (error) {
      content.replaceChildren(make('p', { class: 'bad' }, error.message));
    }
  });
  details.open = isOpen;
  return details;
}
