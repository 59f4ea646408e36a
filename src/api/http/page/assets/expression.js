// The form that evaluates a FEEL expression in the scope of an element instance.

import { $, make, text } from './dom.js';
import { get, send, tenantOf, withJson } from './api.js';
import { literal } from './blocks.js';
import { when } from './times.js';

/** The offered scopes by key: the instance and the element instances in its history. */
let scopes = new Map();

export function resetExpression() {
  scopes = new Map();
  $('expression-scope').replaceChildren();
  $('expression-result').replaceChildren();
}

/** Offers the scopes. One that has ended needs the history of variables, which a cluster lacks. */
export function offerScopes(instance, { explains, element, reached }) {
  const own = { ...instance, elementInstanceKey: instance.processInstanceKey };
  const all = (element ? [...reached, own] : [own, ...reached]).filter((one) => explains || !one.endDate);
  const select = $('expression-scope');
  const before = scopes;
  scopes = new Map(all.map((one) => [one.elementInstanceKey, one]));
  $('expression').hidden = all.length === 0;
  if ([...before.keys()].join() === [...scopes.keys()].join()) return;
  const chosen = select.value;
  const label = (one) =>
    one === own ? 'the instance' : `${one.elementName || one.elementId}, ${when(one.startDate).text}`;
  select.replaceChildren(...all.map((one) => make('option', { value: one.elementInstanceKey }, label(one))));
  if (scopes.has(chosen) && !element) select.value = chosen;
}

/** The request for a scope, and a sentence on the variables that it uses. */
async function request(expression, scope) {
  const common = { expression: expression.startsWith('=') ? expression : `=${expression}`, ...tenantOf(scope) };
  if (!scope.endDate) return [{ ...common, scopeKey: scope.elementInstanceKey }, 'With the current variables.'];
  const { items } = await get(`element-instances/${scope.elementInstanceKey}/visible-variables`);
  const known = items.filter((one) => one.value !== null).map(({ name, value }) => `${JSON.stringify(name)}:${value}`);
  const lost = items.filter((one) => one.value === null).map(({ name }) => name);
  const moment = scope.elementId ? 'when the element started, and its last local ones' : 'when the instance ended';
  const without = lost.length > 0 ? ` The values of ${lost.join(', ')} are no longer stored.` : '';
  return [withJson(common, 'variables', `{${known}}`), `With the variables as they were ${moment}.${without}`];
}

$('expression-form').addEventListener('submit', async (event) => {
  event.preventDefault();
  const output = $('expression-result');
  const scope = scopes.get($('expression-scope').value);
  text(output, '…');
  try {
    const [body, sentence] = await request($('expression-text').value.trim(), scope);
    const { result, warnings } = await send('POST', 'expression/evaluation', body);
    if (!scopes.has(scope.elementInstanceKey)) return;
    output.replaceChildren(
      make('p', {}, 'Result: ', literal(JSON.stringify(result))),
      ...warnings.map((one) => make('p', { class: 'warn' }, one.message ?? one)),
      make('p', { class: 'muted' }, sentence),
    );
  } catch (error) {
    output.replaceChildren(make('p', { class: 'bad pre' }, error.message));
  }
});
