// The dialog that evaluates a decision with given inputs.

import { getXml, send, withJson } from '../client/api.js';
import { decisionIn, explained, explanation, parts, textOf } from '../instance/decision.js';
import { Dialog, note } from '../ui/dialog.js';
import { draftOf } from '../ui/drafts.js';
import { make } from '../dom.js';
import { jsonField } from '../ui/json.js';
import { namesIn } from '../model/reads.js';

/** The variables that a decision reads, and the decisions that it requires, apart from their results. */
function inputsOf(xml, id) {
  const decisions = new Set([decisionIn(xml, id)]);
  for (const decision of decisions) {
    for (const required of decision.getElementsByTagNameNS('*', 'requiredDecision'))
      decisions.add(decisionIn(xml, required.getAttribute('href').split('#').at(-1)) ?? decision);
  }
  const results = [...decisions]
    .slice(1)
    .flatMap((one) => [one.getAttribute('id'), parts(one, 'variable')[0]?.getAttribute('name')]);
  const texts = [...decisions].flatMap((one) =>
    ['inputExpression', 'literalExpression', 'inputEntry', 'outputEntry'].flatMap((name) =>
      [...one.getElementsByTagNameNS('*', name)].map(textOf),
    ),
  );
  return [...new Set(texts.flatMap(namesIn))].filter((name) => !results.includes(name));
}

/** The decisions in the response to an evaluation, in the form of decision instances. */
const fromResponse = ({ evaluatedDecisions, failedDecisionDefinitionId, failureMessage }) =>
  evaluatedDecisions.map((one) => ({
    ...one,
    result: one.output,
    evaluationFailure: one.decisionDefinitionId === failedDecisionDefinitionId ? failureMessage : null,
  }));

export async function tryDecision(definition) {
  const { decisionDefinitionKey, decisionDefinitionId: id, name } = definition;
  const xml = await getXml(`decision-definitions/${decisionDefinitionKey}/xml`);
  const last = await draftOf(['inputs', id]);
  const empty = JSON.stringify(Object.fromEntries(inputsOf(xml, id).map((input) => [input, null])), null, 2);
  const variables = jsonField('Inputs, as JSON', last.read() ?? empty);
  const results = make('div', { class: 'blocks' }, note('Each evaluation is recorded, like those of a client.'));
  // A result must not be taken for that of other inputs.
  variables.element.addEventListener('input', () => results.replaceChildren());
  const dialog = () => new Dialog(`Try ${name || id}`, 'Evaluate', [variables, results], evaluate);
  const evaluate = async () => {
    const json = variables.read();
    const request = withJson({ decisionDefinitionKey, tenantId: definition.tenantId }, 'variables', json);
    const response = await send('POST', 'decision-definitions/evaluation', request);
    last.write(json);
    const key = response.decisionEvaluationKey ?? response.decisionInstanceKey;
    const all = (await explained(key)) ?? fromResponse(response);
    if (all.length === 0) throw new Error(response.failureMessage);
    const heading = (one) => make('h3', {}, one.decisionDefinitionName || one.decisionDefinitionId);
    results.replaceChildren(...all.toReversed().flatMap((one) => [heading(one), ...explanation(one, xml)]));
    return dialog();
  };
  return dialog();
}
