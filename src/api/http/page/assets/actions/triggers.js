// Starting a process by any of its start events.

import { search, send, withJson } from '../client/api.js';
import { broadcast } from './changes.js';
import { Dialog, field, nameField, note } from '../ui/dialog.js';
import { make } from '../dom.js';
import { hasExplanations } from '../client/embedded.js';
import { startEvents, triggerName, triggerText } from '../model/events.js';
import { indented, jsonField } from '../ui/json.js';
import { modelOf } from '../client/models.js';
import { done } from '../ui/act.js';
import { when } from '../ui/times.js';
import { startDialog, started } from './start.js';

const variablesField = (given) => jsonField('Variables, as JSON', indented(given?.json ?? '{}'));

function byMessage(definition, name, given) {
  const [message, key, variables] = [
    nameField('Message name', name),
    field('Correlation key, optional'),
    variablesField(given),
  ];
  const fields = [
    message,
    key,
    variables,
    note(given?.remark ?? ''),
    note('The message starts the latest version, and also reaches anything else that waits for it.'),
  ];
  return new Dialog(`Start with the message “${name}”`, 'Publish', fields, async () => {
    const request = {
      name: message.read(),
      correlationKey: key.read(),
      tenantId: definition.tenantId,
      businessId: given?.businessId,
    };
    const reached = await send('POST', 'messages/correlation', withJson(request, 'variables', variables.read()));
    const instance = reached.processInstanceKey;
    return done(`The message has reached instance ${instance}.`, { go: `#instances/${instance}` });
  });
}

function byCondition(definition, condition, given) {
  const variables = variablesField(given);
  return new Dialog(
    'Start by a condition',
    'Evaluate',
    [note(`An instance starts if the variables satisfy ${condition}`), variables],
    async () => {
      const request = { processDefinitionKey: definition.processDefinitionKey, tenantId: definition.tenantId };
      const {
        processInstances: [first],
      } = await send('POST', 'conditionals/evaluation', withJson(request, 'variables', variables.read()));
      if (!first) throw new Error('These variables satisfy no condition.');
      return started(first);
    },
  );
}

const viewOf = ({ processDefinitionKey }) => `#processes/${processDefinitionKey}?state=all`;

async function byTimer(definition, event) {
  if (!(await hasExplanations()))
    throw new Error('This process starts by a timer. Only the embedded broker can fire one early.');
  const filter = { processDefinitionKey: definition.processDefinitionKey, elementId: event.id };
  const {
    items: [timer],
  } = await search('timers', { filter, page: { limit: 1 } });
  if (!timer) throw new Error('The timer of this version is not pending: it has fired, or there is a newer version.');
  return new Dialog(
    'Fire the start timer?',
    'Fire now',
    [note(`It is due at ${when(timer.dueDate).text}.`)],
    async () => {
      await send('POST', `timers/${timer.timerKey}/trigger`);
      return done('The timer has fired.', { go: viewOf(definition) });
    },
  );
}

/** A description of a start event, and the function that starts an instance by it. */
function starter(definition, model, event, given) {
  const name = triggerName(model, event);
  const all = {
    message: [`Message “${name}”`, () => byMessage(definition, name, given)],
    signal: [`Signal “${name}”`, () => broadcast(definition, name, viewOf(definition), given?.json)],
    conditional: [`Condition ${triggerText(event)}`, () => byCondition(definition, triggerText(event), given)],
    timer: [`Timer ${triggerText(event)}`, () => byTimer(definition, event)],
  };
  return all[event.event] ?? ['Plain start', () => startDialog(definition, { given })];
}

/**
 * Starts an instance. With several start events the user chooses one first. `given` has the `json`
 * of the variables to offer, a `remark` on them, and the `businessId` and `tags` to keep.
 */
export async function startProcess(definition, given) {
  const model = await modelOf(definition);
  const starters = startEvents(model, definition.processDefinitionId).map((event) =>
    starter(definition, model, event, given),
  );
  if (starters.length <= 1) return starters.length === 1 ? starters[0][1]() : startDialog(definition, { given });
  const select = make('select', {}, ...starters.map(([label]) => make('option', {}, label)));
  return new Dialog(
    `Start ${definition.name || definition.processDefinitionId}`,
    'Continue',
    [make('label', { class: 'line' }, 'Start event', select)],
    () => starters[select.selectedIndex][1](),
  );
}
