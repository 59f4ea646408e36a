// What follows a change of the model: running an instance again, migrating it, and saving it as a test.

import { get, getText, search, send } from './api.js';
import { note, openDialog } from './dialog.js';
import { make } from './dom.js';
import { startEvents } from './events.js';
import { indented } from './json.js';
import { modelOf } from './models.js';
import { notice } from './notice.js';
import { isFlowNode } from './shapes.js';
import { startProcess } from './triggers.js';

/** The most items that one search returns. */
const LIMIT = 1000;

/** The newest version of an instance's process; undefined if all are deleted. */
export async function newestVersion({ processDefinitionId, tenantId }, signal) {
  const filter = { processDefinitionId, tenantId, isLatestVersion: true };
  const { items } = await search('process-definitions', { filter }, signal);
  return items.find((one) => one.state !== 'DELETED');
}

/** The first values of the variables that came with the start: from a client, a caller or a start event. */
async function firstValues(instance) {
  const { processInstanceKey, processDefinitionId, parentElementInstanceKey: call } = instance;
  const [{ items }, model, caller] = await Promise.all([
    search('variable-changes', { filter: { scopeKey: processInstanceKey, revision: 1 }, page: { limit: LIMIT } }),
    modelOf(instance),
    call ? get(`element-instances/${call}`) : null,
  ]);
  const origins = [caller?.elementId, ...startEvents(model, processDefinitionId).map(({ id }) => id)];
  return items.filter(({ setByElementId: id, setByCommand: command }) =>
    id ? origins.includes(id) : command?.startsWith('CreateProcessInstance'),
  );
}

/** The whole value. An earlier value that was cut is lost, unless the variable still has it. */
async function wholeValue({ variableKey, value, isTruncated }) {
  if (!isTruncated) return value;
  const current = (await get(`variables/${variableKey}`)).value;
  return current.startsWith(value) ? current : null;
}

/** Starts the newest version with the variables that an instance started with. A cluster has only the last ones. */
export async function runAgain(instance, newest, explains) {
  const own = { filter: { scopeKey: instance.processInstanceKey }, page: { limit: LIMIT } };
  const found = explains ? await firstValues(instance) : (await search('variables', own)).items;
  const all = await Promise.all(found.map(async (one) => ({ name: one.name, value: await wholeValue(one) })));
  const lost = all.filter(({ value }) => value === null).map(({ name }) => name);
  const members = all
    .filter(({ value }) => value !== null)
    .map(({ name, value }) => `${JSON.stringify(name)}:${value}`);
  const sentences = [
    `This starts version ${newest.version}.`,
    explains
      ? 'The variables are those that the instance started with.'
      : 'A cluster does not keep earlier values, so the variables are the last ones of the instance.',
    lost.length > 0 && `The first values of ${lost.join(', ')} were too long to keep.`,
  ];
  await startProcess(newest, { json: `{${members.join(',')}}`, remark: sentences.filter(Boolean).join(' ') });
}

const isMappable = (model) => (one) => model.own(one.id) && (isFlowNode(one) || one.kind === 'sequenceFlow');
const isAlike = (one, other) => one.kind === other.kind && one.event === other.event && one.host === other.host;

/** Migrates an instance. Elements are mapped by id, and the user maps the active ones that are gone. */
export async function migrate(instance, newest) {
  const { processInstanceKey } = instance;
  const [source, target, active] = await Promise.all([
    modelOf(instance),
    modelOf(newest),
    get(`process-instances/${processInstanceKey}/statistics/element-instances`),
  ]);
  const [sources, targets] = [source, target].map((model) => [...model.elements.values()].filter(isMappable(model)));
  const kept = sources.filter((one) => targets.some((other) => other.id === one.id && isAlike(one, other)));
  const isActive = ({ id }) => active.items.some((one) => one.elementId === id && (one.active || one.incidents));
  const choices = sources
    .filter((one) => isActive(one) && !kept.includes(one))
    .map((one) => {
      const options = targets
        .filter((other) => isAlike(one, other))
        .map(({ id, name }) => make('option', { value: id }, name ? `${name} (${id})` : id));
      const select = make('select', { required: '' }, make('option', { value: '' }, 'Choose…'), ...options);
      const label = `“${one.name || one.id}” is active, but not in the new version. Continue it as`;
      return { id: one.id, select, element: make('label', { class: 'line' }, label, select) };
    });
  const remark = note(
    'Elements are mapped by id. Jobs, tasks, timers and message subscriptions that exist keep their settings; later elements run as in the new version.',
  );
  openDialog(`Migrate to version ${newest.version}?`, 'Migrate', [remark, ...choices], async () => {
    const pairs = [...kept.map(({ id }) => [id, id]), ...choices.map(({ id, select }) => [id, select.value])];
    await send('POST', `process-instances/${processInstanceKey}/migration`, {
      targetProcessDefinitionKey: newest.processDefinitionKey,
      mappingInstructions: pairs.map(([sourceElementId, targetElementId]) => ({ sourceElementId, targetElementId })),
    });
    notice('good', `The instance is migrated to version ${newest.version}.`);
  });
}

export async function downloadTestCase({ processInstanceKey, processDefinitionId }) {
  const json = indented(await getText(`process-instances/${processInstanceKey}/test-case`));
  const href = URL.createObjectURL(new Blob([`${json}\n`], { type: 'application/json' }));
  const download = `${processDefinitionId}.test.json`;
  make('a', { href, download }).click();
  URL.revokeObjectURL(href);
  notice('good', `Put ${download} beside the models, and run it with “beegate test”.`);
}
