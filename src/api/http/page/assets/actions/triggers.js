// Starting a process by any of its start events.

import { search, send, withJson } from '../client/api.js';
import { broadcast } from './changes.js';
import { field, nameField, note, openDialog } from '../ui/dialog.js';
import { make } from '../dom.js';
import { hasExplanations } from '../client/embedded.js';
import { startEvents, triggerName, triggerText } from '../model/events.js';
import { indented, jsonField } from '../ui/json.js';
import { modelOf } from '../client/models.js';
import { notice } from '../ui/notice.js';
import { when } from '../ui/times.js';
import { openStartDialog } from './start.js';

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
  openDialog(`Start with the message “${name}”`, 'Publish', fields, async () => {
    const request = {
      name: message.read(),
      correlationKey: key.read(),
      tenantId: definition.tenantId,
      businessId: given?.businessId,
    };
    const reached = await send('POST', 'messages/correlation', withJson(request, 'variables', variables.read()));
    location.hash = `#instances/${reached.processInstanceKey}`;
  });
}

function byCondition(definition, condition, given) {
  const variables = variablesField(given);
  openDialog(
    'Start by a condition',
    'Evaluate',
    [note(`An instance starts if the variables satisfy ${condition}`), variables],
    async () => {
      const request = { processDefinitionKey: definition.processDefinitionKey, tenantId: definition.tenantId };
      const {
        processInstances: [started],
      } = await send('POST', 'conditionals/evaluation', withJson(request, 'variables', variables.read()));
      if (!started) throw new Error('These variables satisfy no condition.');
      location.hash = `#instances/${started.processInstanceKey}`;
    },
  );
}

function showInstances({ processDefinitionKey }, sentence) {
  location.hash = `#processes/${processDefinitionKey}?state=all`;
  notice('good', sentence);
}

async function byTimer(definition, event) {
  if (!(await hasExplanations()))
    throw new Error('This process starts by a timer. Only the embedded broker can fire one early.');
  const filter = { processDefinitionKey: definition.processDefinitionKey, elementId: event.id };
  const {
    items: [timer],
  } = await search('timers', { filter, page: { limit: 1 } });
  if (!timer) throw new Error('The timer of this version is not pending: it has fired, or there is a newer version.');
  openDialog('Fire the start timer?', 'Fire now', [note(`It is due at ${when(timer.dueDate).text}.`)], async () => {
    await send('POST', `timers/${timer.timerKey}/trigger`);
    showInstances(definition, 'The timer has fired.');
  });
}

/** A description of a start event, and the function that starts an instance by it. */
function starter(definition, model, event, given) {
  const name = triggerName(model, event);
  const all = {
    message: [`Message “${name}”`, () => byMessage(definition, name, given)],
    signal: [
      `Signal “${name}”`,
      () => broadcast(definition, name, () => showInstances(definition, 'The signal was broadcast.'), given?.json),
    ],
    conditional: [`Condition ${triggerText(event)}`, () => byCondition(definition, triggerText(event), given)],
    timer: [`Timer ${triggerText(event)}`, () => byTimer(definition, event)],
  };
  return all[event.event] ?? ['Plain start', () => openStartDialog(definition, { given })];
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
  if (starters.length <= 1) return starters.length === 1 ? starters[0][1]() : openStartDialog(definition, { given });
  const select = make('select', {}, ...starters.map(([label]) => make('option', {}, label)));
  return openDialog(
    `Start ${definition.name || definition.processDefinitionId}`,
    'Continue',
    [make('label', { class: 'line' }, 'Start event', select)],
    () => starters[select.selectedIndex][1](),
  );
}
