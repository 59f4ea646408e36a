// The tree of an instance on a cluster, from the searches of the public API. It has the shape of the
// embedded broker's tree, but lacks the due dates of timers and the tokens at joining gateways.

import { search } from './api.js';
import { child, extension } from './bpmn.js';
import { listenedTo, triggerName, triggerText } from './events.js';
import { OPEN, USER_TASK_TYPE, isActivated } from './job-types.js';
import { modelOf } from './models.js';

/** Maximum number of nodes whose children are searched. The API lists the children of one scope at a time. */
const SCOPES_MAX = 40;
const CHILDREN_MAX = 200;
/** Maximum number of keys in a filter, and of items in its result. */
const ITEMS_MAX = 1000;
const ITEM_CHARS = 200;
const HAS_CHILDREN = /PROCESS|MULTI_INSTANCE_BODY|CALL_ACTIVITY/;

/** The keys of the nodes that the user has selected. They stay searched, so that their children stay in the tree. */
const selected = new Set();

const urgency = (node) =>
  selected.has(node.key) || selected.has(node.parentElementInstanceKey)
    ? 3
    : Number(Boolean(node.hasIncident)) + Number(!node.endDate);

const items = async (what, filter, signal) =>
  (await search(what, { filter, page: { limit: ITEMS_MAX } }, signal)).items;

const newNode = (one, own) => ({
  ...one,
  ...own,
  children: [],
  omittedChildren: 0,
  iteration: null,
  jobs: [],
  userTask: null,
  incidents: [],
  waits: [],
});

const processNode = (one) =>
  newNode(one, {
    key: one.processInstanceKey,
    type: 'PROCESS',
    elementId: one.processDefinitionId,
    name: one.processDefinitionName || one.processDefinitionId,
  });

export const elementNode = (one) =>
  newNode(one, { key: one.elementInstanceKey, name: one.elementName || one.elementId });

/** The newest children of a scope, and of the older ones those that run or have an incident. */
async function addElements(scope, signal) {
  const inside = { processInstanceKey: scope.processInstanceKey, elementInstanceScopeKey: scope.key };
  const newest = (filter) =>
    search(
      'element-instances',
      {
        filter: { ...inside, ...filter },
        sort: [{ field: 'startDate', order: 'DESC' }],
        page: { limit: CHILDREN_MAX },
      },
      signal,
    );
  const first = await newest({});
  const isCut = first.page.totalItems > first.items.length;
  const more = isCut ? await Promise.all([newest({ hasIncident: true }), newest({ state: 'ACTIVE' })]) : [];
  const all = new Map([first, ...more].flatMap((page) => page.items).map((one) => [one.elementInstanceKey, one]));
  scope.omittedChildren = Math.max(first.page.totalItems - all.size, 0);
  scope.children = [...all.values()]
    .filter((one) => one.type !== 'PROCESS')
    .map(elementNode)
    .sort((a, b) => Number(BigInt(a.key) - BigInt(b.key)));
}

/** Reads the counter and the input element of each iteration from its variables. */
async function addIterations(body, signal) {
  const { xml } = (await modelOf(body, signal)).elements.get(body.elementId) ?? {};
  const loop = extension(child(xml, 'multiInstanceLoopCharacteristics'), 'loopCharacteristics');
  const variable = loop?.getAttribute('inputElement') || null;
  const filter = {
    scopeKey: { $in: body.children.map((node) => node.key) },
    name: { $in: ['loopCounter', variable].filter(Boolean) },
  };
  const found = await items('variables', filter, signal);
  for (const node of body.children) {
    const value = (name) => found.find((one) => one.scopeKey === node.key && one.name === name)?.value;
    const item = value(variable);
    node.iteration = {
      counter: Number(value('loopCounter')),
      variable,
      item: item?.slice(0, ITEM_CHARS) ?? null,
      isTruncated: item?.length > ITEM_CHARS,
    };
  }
}

async function addChildren(scope, signal) {
  if (scope.type === 'CALL_ACTIVITY') {
    scope.children = (await items('process-instances', { parentElementInstanceKey: scope.key }, signal)).map(
      processNode,
    );
    return;
  }
  await addElements(scope, signal);
  if (scope.type === 'MULTI_INSTANCE_BODY' && scope.children.length > 0) await addIterations(scope, signal);
}

function flatten(node, parentKey, depth) {
  Object.assign(node, { parentKey, depth });
  return [node, ...node.children.flatMap((one) => flatten(one, node.key, depth + 1))];
}

function jobWait(job) {
  if (job.type === USER_TASK_TYPE) return { kind: 'USER_TASK', jobKey: job.jobKey, text: 'a user to complete it' };
  const needsWorker = !isActivated(job);
  const who = needsWorker ? 'a worker for' : `the worker '${job.worker}', which has`;
  const failure = job.errorMessage ? `; the last attempt failed: ${job.errorMessage}` : '';
  const text = `${who} its job of type '${job.type}'${failure}`;
  return { kind: 'JOB', jobKey: job.jobKey, jobType: job.type, needsWorker, text };
}

/** An event that only the model shows. */
function eventWait(event, model) {
  const [elementId, signalName] = [event.id, triggerName(model, event)];
  if (event.event === 'signal') return { kind: 'SIGNAL', elementId, signalName, text: `the signal '${signalName}'` };
  if (event.event === 'conditional')
    return { kind: 'CONDITION', elementId, text: `the condition ${triggerText(event)}` };
  const unless = event.interrupts ? '' : ', unless it has fired already';
  return { kind: 'TIMER', elementId, text: `the timer '${event.name || event.id}' (${triggerText(event)})${unless}` };
}

function waitsOf(node, subscriptions, model) {
  const { incidents, userTask } = node;
  const jobs = node.jobs.filter((job) => !incidents.some((one) => one.jobKey === job.jobKey));
  // An element whose activation failed has not subscribed to its events.
  const isBlocked = incidents.some((one) => !one.jobKey) || node.jobs.some((job) => job.kind === 'EXECUTION_LISTENER');
  // The subscription of a non-interrupting event stays open after a message.
  const isOpen = (one) =>
    one.messageSubscriptionState !== 'CORRELATED' || model.elements.get(one.elementId)?.interrupts === false;
  return [
    node.state === 'SUSPENDED' && { kind: 'SUSPENDED', text: 'its resumption: it is suspended' },
    ...incidents.map((one) => ({ ...one, kind: 'INCIDENT', text: 'its incident to be resolved' })),
    ...jobs.map(jobWait),
    userTask && { ...userTask, kind: 'USER_TASK', text: `${userTask.assignee || 'a user'} to complete it` },
    ...subscriptions.filter(isOpen).map((one) => ({
      ...one,
      kind: 'MESSAGE',
      text: `the message '${one.messageName}' with the key '${one.correlationKey}'`,
    })),
    ...(isBlocked ? [] : listenedTo(model, node).map((event) => eventWait(event, model))),
  ].filter(Boolean);
}

async function addWaits(running, signal) {
  const at = { elementInstanceKey: { $in: running.slice(0, ITEMS_MAX).map((node) => node.key) } };
  // User tasks cannot be searched by several keys.
  const withTasks = new Set(running.filter((node) => node.type === 'USER_TASK').map((node) => node.processInstanceKey));
  const [jobs, subscriptions, incidents, ...tasks] = await Promise.all([
    items('jobs', { ...at, ...OPEN }, signal),
    items('message-subscriptions', { ...at, messageSubscriptionState: { $neq: 'DELETED' } }, signal),
    items(`process-instances/${running[0].key}/incidents`, { state: 'ACTIVE' }, signal),
    ...[...withTasks].map((processInstanceKey) =>
      items('user-tasks', { processInstanceKey, state: 'CREATED' }, signal),
    ),
  ]);
  for (const node of running) {
    const here = (all) => all.filter((one) => one.elementInstanceKey === node.key);
    Object.assign(node, { jobs: here(jobs), incidents: here(incidents), userTask: here(tasks.flat())[0] ?? null });
    node.waits = waitsOf(node, here(subscriptions), await modelOf(node, signal));
  }
}

/** Searches the scopes that the user has selected, then those with incidents, then the running ones, then the rest. */
export async function clusterTree(instance, selectedKey, signal) {
  selected.add(selectedKey);
  const root = processNode(instance);
  let scopes = [root];
  for (let left = SCOPES_MAX; left > 0 && scopes.length > 0;) {
    const most = Math.max(...scopes.map(urgency));
    // Half of what is left stays for the scopes inside these.
    const next = scopes.filter((node) => urgency(node) === most).slice(-Math.ceil(left / 2));
    await Promise.all(next.map((scope) => addChildren(scope, signal)));
    left -= next.length;
    const inner = next.flatMap((scope) => scope.children).filter((node) => HAS_CHILDREN.test(node.type));
    scopes = [...scopes.filter((scope) => !next.includes(scope)), ...inner];
  }
  const nodes = flatten(root, null, 0);
  if (!root.endDate)
    await addWaits(
      nodes.filter((node) => !node.endDate),
      signal,
    );
  return { items: nodes, isTruncated: scopes.length > 0 || nodes.some((node) => node.omittedChildren > 0) };
}
