// The form that evaluates a FEEL expression in the scope of the selected node.

import { $, make, text } from '../dom.js';
import { get, send, withJson } from '../client/api.js';
import { supports } from '../client/embedded.js';
import { literal } from '../ui/blocks.js';
import { onlyNewest } from '../newest.js';
import { isProcess } from './nodes.js';

const newest = onlyNewest();
const showResult = (parts) => $('expression-result').replaceChildren(...parts);
let current = null;

/** A scope that has ended needs the history of variables, which a cluster lacks. */
export function offerScope({ node, explains }) {
  const scope = node.key ? node : node.process;
  if (scope.key !== current?.key) newest(() => [], showResult);
  current = scope;
  const isOffered = scope.endDate ? explains && supports('expressions') : supports('expressionsInScope');
  $('expression').hidden = !isOffered;
}

/** The request for a scope, and a sentence on the variables that it uses. */
async function request(expression, scope) {
  const common = { expression: expression.startsWith('=') ? expression : `=${expression}`, tenantId: scope.tenantId };
  if (!scope.endDate) return [{ ...common, scopeKey: scope.key }, 'With the current variables.'];
  const { items } = await get(`element-instances/${scope.key}/visible-variables`);
  const known = items.filter((one) => one.value !== null).map(({ name, value }) => `${JSON.stringify(name)}:${value}`);
  const lost = items.filter((one) => one.value === null).map(({ name }) => name);
  const moment = isProcess(scope) ? 'when the instance ended' : 'when the element started, and its last local ones';
  const without = lost.length > 0 ? ` The values of ${lost.join(', ')} are no longer stored.` : '';
  return [withJson(common, 'variables', `{${known}}`), `With the variables as they were ${moment}.${without}`];
}

/** The result of an expression or its error, as paragraphs. */
async function evaluate(expression, scope) {
  try {
    const [body, sentence] = await request(expression, scope);
    const { result, warnings } = await send('POST', 'expression/evaluation', body);
    return [
      make('p', {}, 'Result: ', literal(JSON.stringify(result))),
      ...warnings.map((one) => make('p', { class: 'warn' }, one.message ?? one)),
      make('p', { class: 'muted' }, sentence),
    ];
  } catch (error) {
    return [make('p', { class: 'bad pre' }, error.message)];
  }
}

$('expression-form').addEventListener('submit', (event) => {
  event.preventDefault();
  text($('expression-result'), '…');
  newest(() => evaluate($('expression-text').value.trim(), current), showResult);
});
