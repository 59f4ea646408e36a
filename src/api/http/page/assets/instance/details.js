// The details of the selected node: what the broker knows of it, and what the model says.

import { $, fill, make } from '../dom.js';
import { child, extension } from '../model/bpmn.js';
import { triggerName, triggerText } from '../model/events.js';
import { isProcess, itemOf } from './nodes.js';
import { exactly, took, when } from '../ui/times.js';

/** The settings that are shown, each as its label, its extension element and its attribute. */
const SETTINGS = [
  ['Called process', 'calledElement', 'processId'],
  ['Decision', 'calledDecision', 'decisionId'],
  ['Result variable', 'calledDecision', 'resultVariable'],
  ['Script', 'script', 'expression'],
  ['Result variable', 'script', 'resultVariable'],
  ['Form', 'formDefinition', 'formId'],
];

function ofInstance(node) {
  if (!node.key) return [];
  return [
    ['Key', node.key],
    ['Started', exactly(node.startDate)],
    ['Ended', node.endDate && `${exactly(node.endDate)}, after ${took(node)}`],
    ['Item', itemOf(node)],
  ];
}

function ofJob(job) {
  return [
    [job.kind?.endsWith('LISTENER') ? 'Listener' : 'Job type', job.type],
    ['Job', `${job.jobKey}, ${job.state.toLowerCase().replaceAll('_', ' ')}`],
    ['Worker', job.worker],
    ['Retries', String(job.retries)],
    ['Last error', [job.errorCode, job.errorMessage].filter(Boolean).join(': ')],
    ['Headers', Object.entries(job.customHeaders ?? {}).map(([name, value]) => `${name}: ${value}`)],
  ];
}

function ofTask(task) {
  return [
    ['Task', task.userTaskKey],
    ['Assignee', task.assignee],
    ['Candidates', [...(task.candidateGroups ?? []), ...(task.candidateUsers ?? [])].join(', ')],
    ['Due', task.dueDate && when(task.dueDate).text],
  ];
}

function ofModel(element, model, hasJobs) {
  const { xml } = element;
  const mappings = (name) =>
    [...(extension(xml, 'ioMapping')?.children ?? [])]
      .filter((one) => one.localName === name)
      .map((one) => `${one.getAttribute('target')} ← ${one.getAttribute('source') ?? 'null'}`);
  const loop = extension(child(xml, 'multiInstanceLoopCharacteristics'), 'loopCharacteristics');
  const trigger = element.event && (triggerName(model, element) || triggerText(element));
  return [
    ['Job type', !hasJobs && extension(xml, 'taskDefinition')?.getAttribute('type')],
    ...SETTINGS.map(([label, name, attribute]) => [label, extension(xml, name)?.getAttribute(attribute)]),
    ['Event', element.event && [element.event, trigger].filter(Boolean).join(' ')],
    ['Collection', loop?.getAttribute('inputCollection')],
    ['Inputs', mappings('input')],
    ['Outputs', mappings('output')],
  ];
}

export function drawDetails({ node, model }) {
  // After a migration, the model may lack an element that has ended.
  const element = !isProcess(node) && model.elements.get(node.elementId);
  const facts = [
    ['Id', node.elementId],
    ...ofInstance(node),
    ...node.jobs.flatMap(ofJob),
    ...(node.userTask ? ofTask(node.userTask) : []),
    ...(element ? ofModel(element, model, node.jobs.length > 0) : []),
  ];
  fill(
    $('details'),
    ...facts
      .filter(([, value]) => value?.length > 0)
      .flatMap(([label, value]) => [make('dt', {}, label), make('dd', {}, [value].flat().join('\n'))]),
  );
}
