// The explanation of an evaluated decision: its table, its inputs, the rules that matched and the cells
// that failed.

import { make } from '../dom.js';
import { get, getXml } from '../client/api.js';
import { literal, row, table, valuesRead } from '../ui/blocks.js';
import { hasExplanations, ifSupported } from '../client/embedded.js';
import { count } from '../format.js';
import { when } from '../ui/times.js';

/** Maximum number of rules that are shown besides the matched ones. */
const RULES_MAX = 200;

export const parts = (xml, name) => [...(xml?.children ?? [])].filter((one) => one.localName === name);
export const textOf = (xml) => parts(xml, 'text')[0]?.textContent.trim() ?? '';

function ruleTable(xml, { evaluatedInputs, matchedRules, failedCells = [] }) {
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
  const failed = new Set(failedCells.map((cell) => `${cell.ruleIndex} ${cell.inputIndex}`));
  const test = (entry, rule, input) =>
    failed.has(`${rule} ${input}`)
      ? make('span', { class: 'bad failed', role: 'group', 'aria-label': 'not satisfied' }, literal(textOf(entry)))
      : literal(textOf(entry) || '-');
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
        ...parts(rule, 'inputEntry').map((entry, at) => test(entry, index + 1, at + 1)),
        ...results,
      ),
    ];
  });
  const policy = [xml.getAttribute('hitPolicy') || 'UNIQUE', xml.getAttribute('aggregation')].filter(Boolean).join(' ');
  const hidden =
    body.length < rules.length ? ` Of those after rule ${RULES_MAX}, only the matched ones are shown.` : '';
  const marked = failed.size > 0 ? ' Marked cells do not accept their input.' : '';
  return table(
    `Hit policy ${policy}. ${count(matched.size)} of ${count(rules.length)} rules matched.${marked}${hidden}`,
    head,
    [given, ...body],
  );
}

/** The `decision` element with this id in a DMN document. */
export const decisionIn = (xml, id) =>
  parts(xml.documentElement, 'decision').find((one) => one.getAttribute('id') === id);

/** The decisions of an evaluation with their failed cells and the values that they read; null on a cluster. */
export async function explained(decisionEvaluationKey) {
  if (!(await hasExplanations())) return null;
  return (await ifSupported(get(`decision-evaluations/${decisionEvaluationKey}/explanation`)))?.items;
}

async function details({ decisionEvaluationInstanceKey: id, decisionEvaluationKey, decisionDefinitionKey: key }) {
  const [all, xml] = await Promise.all([explained(decisionEvaluationKey), getXml(`decision-definitions/${key}/xml`)]);
  const evaluation =
    all?.find((one) => one.decisionEvaluationInstanceKey === id) ?? (await get(`decision-instances/${id}`));
  return explanation(evaluation, xml);
}

/** Renders an evaluated decision of the DMN document `xml`. */
export function explanation(evaluation, xml) {
  const decision = decisionIn(xml, evaluation.decisionDefinitionId);
  const [[rules], [expression]] = [parts(decision, 'decisionTable'), parts(decision, 'literalExpression')];
  return [
    evaluation.evaluationFailure ? make('p', { class: 'bad pre' }, evaluation.evaluationFailure) : '',
    rules ? ruleTable(rules, evaluation) : '',
    expression ? make('p', {}, 'Expression: ', literal(textOf(expression))) : '',
    make('div', { class: 'values' }, ...valuesRead(evaluation)),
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
