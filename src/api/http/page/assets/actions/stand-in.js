// Ending a job in place of its worker, connector or agent.

import { OPERATIONS, get, search, send, withJson } from '../client/api.js';
import { supports } from '../client/embedded.js';
import { extension } from '../model/bpmn.js';
import { literal } from '../ui/blocks.js';
import { Dialog, note } from '../ui/dialog.js';
import { make } from '../dom.js';
import { indented, jsonField } from '../ui/json.js';
import { modelOf } from '../client/models.js';

/** @typedef {{ jobKey: string, jobType?: string, isConnector?: boolean }} JobWait */
/** @typedef {{ key: string, name: string, elementId: string, process: any, jobs: any[] }} TreeNode */
/** @typedef {{ elementId: string, elementName?: string, parameters?: { name: string }[] }} Tool */

const HEADERS = {
  resultVariable: 'Result variable',
  resultExpression: 'Result expression',
  errorExpression: 'Error expression',
};
/** The start of a job type, and the shape of its responses. */
const SHAPES = [
  ['io.camunda:http-json', '{"status":200,"headers":{},"body":{}}'],
  ['io.camunda.agenticai:aiagent', '{"responseText":""}'],
];

/** @type {(wait: JobWait, node: TreeNode) => any} */
export const jobIn = ({ jobKey }, { jobs }) => jobs.find((job) => job.jobKey === jobKey);

/** @type {(wait: JobWait, kind: string, json: string) => Promise<object>} */
async function answer({ jobKey }, kind, json) {
  const { text, warnings } = await send('POST', `${OPERATIONS}/jobs/${jobKey}/answer`, withJson({}, kind, json));
  return { tone: warnings.length > 0 ? 'bad' : 'good', message: [`The job ${text}`, ...warnings].join('\n') };
}

/** @type {(wait: JobWait, node: TreeNode) => Promise<Dialog>} */
export async function complete(wait, node) {
  const properties = extension((await modelOf(node.process)).elements.get(node.elementId)?.xml, 'properties');
  const example = properties?.querySelector('[name="camundaModeler:exampleOutputJson"]')?.getAttribute('value');
  const variables = jsonField('Variables, as JSON', example || '{}');
  const remark = note(example ? 'This is the example data of the model.' : '');
  return new Dialog(`Complete the job of “${node.name}”`, 'Complete', [variables, remark], () =>
    answer(wait, 'variables', variables.read()),
  );
}

/**
 * Whether the job is a connector's, and the brokers can evaluate the expressions that it has.
 * @type {(wait: JobWait, node: TreeNode) => boolean}
 */
export function canRespond(wait, node) {
  const { resultExpression, errorExpression } = jobIn(wait, node)?.customHeaders ?? {};
  return Boolean(wait.isConnector) && (supports('expressions') || !(resultExpression || errorExpression));
}

/** @type {(wait: JobWait, node: TreeNode) => Dialog} */
export function respond(wait, node) {
  const headers = jobIn(wait, node).customHeaders ?? {};
  const rules = Object.entries(HEADERS)
    .filter(([name]) => headers[name])
    .map(([name, label]) => make('p', {}, `${label}: `, literal(headers[name])));
  const shape = SHAPES.find(([start]) => wait.jobType.startsWith(start))?.[1] ?? '{}';
  const response = jsonField('Response, as JSON', indented(shape), false);
  const error = option(
    'The connector fails instead',
    jsonField('Error, as JSON', indented('{"code":"","message":""}')),
  );
  error.element.addEventListener('change', () => response.element.toggleAttribute('hidden', error.isChosen()));
  return new Dialog(`Respond for “${node.name}”`, 'Respond', [...rules, response, error], () =>
    error.isChosen() ? answer(wait, 'error', error.read()) : answer(wait, 'response', response.read()),
  );
}

/**
 * A checkbox that reveals a field.
 * @param {string} label
 * @param {ReturnType<typeof jsonField>} field
 */
function option(label, { element, read }) {
  const box = make('input', { type: 'checkbox' });
  element.hidden = true;
  box.addEventListener('change', () => element.toggleAttribute('hidden', !box.checked));
  const tick = make('label', { class: 'tick' }, box, ` ${label}`);
  return { element: make('div', {}, tick, element), isChosen: () => box.checked, read };
}

/** @type {(tool: Tool, wait: JobWait) => string} */
function emptyInputs({ parameters = [] }, { isConnector }) {
  const toolCall = Object.fromEntries(parameters.map(({ name }) => [name.replace(/^toolCall\./, ''), null]));
  return JSON.stringify(isConnector || parameters.length === 0 ? toolCall : { toolCall }, null, 2);
}

/** @type {(wait: JobWait, node: TreeNode) => Promise<Dialog>} */
export async function callTools(wait, node) {
  const { items } = await search('variables', { filter: { scopeKey: node.key, name: 'adHocSubProcessElements' } });
  if (items.length === 0) throw new Error('The sub-process does not list its elements.');
  /** @type {Tool[]} */
  const tools = JSON.parse((await get(`variables/${items[0].variableKey}`)).value);
  const options = tools.map((tool) => ({
    elementId: tool.elementId,
    ...option(tool.elementName ?? tool.elementId, jsonField('Inputs, as JSON', emptyInputs(tool, wait))),
  }));
  return new Dialog(`Call tools of “${node.name}”`, 'Call', options, () => {
    const chosen = options.filter(({ isChosen }) => isChosen());
    const calls = chosen.map(({ elementId, read }) => withJson({ elementId }, 'inputs', read()));
    return answer(wait, 'tools', `[${calls.join()}]`);
  });
}
