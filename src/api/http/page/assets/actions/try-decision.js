// The dialog that evaluates a decision with given inputs.

import { getXml, send, withJson } from '../client/api.js';
import { decisionIn, explained, explanation, parts, textOf } from '../instance/decision.js';
import { Dialog, note } from '../ui/dialog.js';
import { make } from '../dom.js';
import { jsonField, remember } from '../ui/json.js';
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
  const storageKey = `beegate-inputs ${id}`;
  const empty = JSON.stringify(Object.fromEntries(inputsOf(xml, id).map((input) => [input, null])), null, 2);
  const variables = jsonField('Inputs, as JSON', sessionStorage.getItem(storageKey) ?? empty);
  const dialogWith = (results) =>
    new Dialog(`Try ${name || id}`, 'Evaluate', [variables, make('div', { class: 'blocks' }, ...results)], async () => {
      const json = variables.read();
      const request = withJson({ decisionDefinitionKey, tenantId: definition.tenantId }, 'variables', json);
      const response = await send('POST', 'decision-definitions/evaluation', request);
      remember(storageKey, json);
      const key = response.decisionEvaluationKey ?? response.decisionInstanceKey;
      const all = (await explained(key)) ?? fromResponse(response);
      if (all.length === 0) throw new Error(response.failureMessage);
      return dialogWith(
        all
          .toReversed()
          .flatMap((one) => [
            make('h3', {}, one.decisionDefinitionName || one.decisionDefinitionId),
            ...explanation(one, xml),
          ]),
      );
    });
  return dialogWith([note('Each evaluation is recorded, like those of a client.')]);
}
