// The explanation of an evaluated decision: its table, its inputs and the rules that matched.

import { make } from './dom.js';
import { get, getXml } from './api.js';
import { literal, row, table } from './blocks.js';
import { count } from './format.js';
import { when } from './times.js';

/** Maximum number of rules that are shown besides the matched ones. */
const RULES_MAX = 200;

const parts = (xml, name) => [...(xml?.children ?? [])].filter((one) => one.localName === name);
const textOf = (xml) => parts(xml, 'text')[0]?.textContent.trim() ?? '';

function ruleTable(xml, { evaluatedInputs, matchedRules }) {
  const [inputs, outputs, rules] = ['input', 'output', 'rule'].map((name) => parts(xml, name));
  const matched = new Map(matchedRules.map((rule) => [rule.ruleIndex, rule]));
  const head = [
    'Rule',
    ...inputs.map((one) => `When ${one.getAttribute('label') || textOf(parts(one, 'inputExpression')[0])}`),
    ...outputs.map((one) => `Then ${one.getAttribute('label') || one.getAttribute('name') || ''}`),
  ];
  const valueOf = (input, index) =>
    (evaluatedInputs.find((one) => one.inputId === input.getAttribute('id')) ?? evaluatedInputs[index])?.inputValue;
  const given = row(
    'given',
    'Input',
    ...inputs.map((input, index) => literal(valueOf(input, index) ?? '–')),
    ...outputs.map(() => ''),
  );
  const body = rules.flatMap((rule, index) => {
    const match = matched.get(index + 1);
    if (!match && index >= RULES_MAX) return [];
    const results = parts(rule, 'outputEntry').map((entry, at) => {
      const value = match?.evaluatedOutputs[at]?.outputValue;
      return literal(value === undefined || value === textOf(entry) ? textOf(entry) : `${textOf(entry)} → ${value}`);
    });
    const number = match ? make('span', { class: 'good' }, `${index + 1}, matched`) : String(index + 1);
    return [
      row(
        match && 'matched',
        number,
        ...parts(rule, 'inputEntry').map((entry) => literal(textOf(entry) || '-')),
        ...results,
      ),
    ];
  });
  const policy = [xml.getAttribute('hitPolicy') || 'UNIQUE', xml.getAttribute('aggregation')].filter(Boolean).join(' ');
  const hidden =
    body.length < rules.length ? ` Of those after rule ${RULES_MAX}, only the matched ones are shown.` : '';
  return table(`Hit policy ${policy}. ${count(matched.size)} of ${count(rules.length)} rules matched.${hidden}`, head, [
    given,
    ...body,
  ]);
}

async function details({ decisionEvaluationInstanceKey: id, decisionDefinitionKey: key, decisionDefinitionId }) {
  const [evaluation, xml] = await Promise.all([
    get(`decision-instances/${id}`),
    getXml(`decision-definitions/${key}/xml`),
  ]);
  const decision = parts(xml.documentElement, 'decision').find(
    (one) => one.getAttribute('id') === decisionDefinitionId,
  );
  const [[rules], [expression]] = [parts(decision, 'decisionTable'), parts(decision, 'literalExpression')];
  return [
    evaluation.evaluationFailure ? make('p', { class: 'bad pre' }, evaluation.evaluationFailure) : '',
    rules ? ruleTable(rules, evaluation) : '',
    expression ? make('p', {}, 'Expression: ', literal(textOf(expression))) : '',
    evaluation.evaluationFailure ? '' : make('p', {}, 'Result: ', literal(evaluation.result)),
  ];
}

/** The block for an item of a search for decision instances. */
export function decisionBlock(one, withInstance) {
  const SUMMARY_CHARS = 80;
  const result = one.result?.length > SUMMARY_CHARS ? `${one.result.slice(0, SUMMARY_CHARS)}…` : one.result;
  const instance =
    withInstance &&
    one.processInstanceKey > 0 &&
    make('p', {}, make('a', { href: `#instances/${one.processInstanceKey}` }, 'See its instance'));
  return {
    key: one.decisionEvaluationInstanceKey,
    summary: [
      make('strong', {}, one.decisionDefinitionName || one.decisionDefinitionId),
      ' ',
      ...(one.state === 'FAILED'
        ? [make('span', { class: 'bad' }, 'failed')]
        : ['returned ', make('code', {}, result)]),
      ' ',
      make('span', { class: 'muted' }, when(one.evaluationDate).text),
    ],
    fill: async () => [...(await details(one)), instance || ''],
  };
}
