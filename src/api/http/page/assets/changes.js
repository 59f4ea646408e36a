// User actions on a process instance. Most open a dialog for their input first.

import { get, send, tenantOf, withJson } from './api.js';
import { openDialog, field, nameField, note } from './dialog.js';
import { make } from './dom.js';
import { indented, jsonField } from './json.js';

const VARIABLES_LABEL = 'Variables, as JSON';

/** Completes a job in place of a worker. */
export function complete({ jobKey, type }) {
  const variables = jsonField(VARIABLES_LABEL, '{}');
  openDialog(`Complete the job “${type}”`, 'Complete', [variables], () =>
    send('POST', `jobs/${jobKey}/completion`, withJson({}, 'variables', variables.read())),
  );
}

/** Fails a job or throws a BPMN error, in place of a worker. */
export function fail({ jobKey, type }) {
  const code = field('BPMN error code; leave it empty to fail the job and raise an incident');
  const message = field('Message');
  openDialog(`Fail the job “${type}”`, 'Fail the job', [code, message], () =>
    code.read()
      ? send('POST', `jobs/${jobKey}/error`, { errorCode: code.read(), errorMessage: message.read() })
      : send('POST', `jobs/${jobKey}/failure`, { retries: 0, errorMessage: message.read() }),
  );
}

export function publish(subscription) {
  const { messageName: name, correlationKey } = subscription;
  const variables = jsonField(VARIABLES_LABEL, '{}');
  openDialog(`Publish the message “${name}”`, 'Publish', [variables], () =>
    send(
      'POST',
      'messages/publication',
      withJson({ name, correlationKey, ...tenantOf(subscription) }, 'variables', variables.read()),
    ),
  );
}

/** Broadcasts a signal in the tenant of `owner`, then calls `done`. */
export function broadcast(owner, name, done) {
  const [signal, variables] = [nameField('Signal name', name), jsonField(VARIABLES_LABEL, '{}')];
  openDialog(
    `Broadcast the signal “${name}”`,
    'Broadcast',
    [signal, variables, note('A signal reaches everything that waits for it, in every process.')],
    async () => {
      await send(
        'POST',
        'signals/broadcast',
        withJson({ signalName: signal.read(), ...tenantOf(owner) }, 'variables', variables.read()),
      );
      done?.();
    },
  );
}

/** Resolves an incident. If it belongs to a job, that job first gets one retry. */
export async function resolveIncident({ incidentKey, jobKey }) {
  if (jobKey) await send('PATCH', `jobs/${jobKey}`, { changeset: { retries: 1 } });
  await send('POST', `incidents/${incidentKey}/resolution`);
}

export async function change({ variableKey, name, value, isTruncated, scopeKey }) {
  const fullValue = isTruncated ? (await get(`variables/${variableKey}`)).value : value;
  const input = jsonField('Value, as JSON', indented(fullValue), false);
  openDialog(`Change “${name}”`, 'Change', [input], () =>
    send(
      'PUT',
      `element-instances/${scopeKey}/variables`,
      `{"variables":${withJson({}, name, input.read())},"local":true}`,
    ),
  );
}

export function setVariables(instance) {
  const variables = jsonField(VARIABLES_LABEL, '{\n  "name": "value"\n}');
  openDialog('Set variables', 'Set', [variables], () =>
    send('PUT', `element-instances/${instance}/variables`, withJson({}, 'variables', variables.read())),
  );
}

const SPANS = [
  ['minutes', 60000],
  ['hours', 3600000],
  ['days', 86400000],
];

/** Briefly moves the brokers' clock forward, which fires all timers that are due by then. */
export function advanceClock({ startDate }) {
  const amount = field('Time since the element started', {
    type: 'number',
    min: 0,
    step: 'any',
    value: 1,
    required: true,
  });
  const unit = make(
    'select',
    { 'aria-label': 'Unit' },
    ...SPANS.map(([name, ms]) => make('option', { value: ms }, name)),
  );
  const remark = note(
    'All timers that are due by then fire, in every instance. On a cluster, this requires a controllable clock.',
  );
  openDialog('Advance the clock', 'Advance', [amount, make('p', {}, unit), remark], async () => {
    // Add a second, because a timer starts slightly after its element.
    const timestamp = new Date(startDate).getTime() + Math.ceil(Number(amount.read()) * Number(unit.value)) + 1000;
    await send('PUT', 'clock', { timestamp });
    await send('POST', 'clock/reset');
  });
}

export function cancel(instance) {
  const warning = make('p', {}, 'All its active elements are terminated. This cannot be undone.');
  openDialog('Cancel this instance?', 'Cancel the instance', [warning], () =>
    send('POST', `process-instances/${instance}/cancellation`),
  );
}

/** Terminates an element and activates another instead. */
export function move({ elementInstanceKey, elementId, processInstanceKey }, model) {
  const targets = [...model.elements.values()].filter(
    (one) =>
      model.own(one.id) &&
      one.id !== elementId &&
      /(Task|^task|Event|Gateway|[aA]ctivity|[sS]ubProcess)$/.test(one.kind) &&
      !one.host &&
      !one.ofEvent &&
      one.kind !== 'startEvent',
  );
  const select = make('select', {}, ...targets.map((one) => make('option', { value: one.id }, one.name || one.id)));
  const name = model.elements.get(elementId)?.name || elementId;
  openDialog(`Move from “${name}”`, 'Move', [make('label', { class: 'line' }, 'Continue at', select)], () =>
    send('POST', `process-instances/${processInstanceKey}/modification`, {
      activateInstructions: [{ elementId: select.value }],
      terminateInstructions: [{ elementInstanceKey }],
    }),
  );
}
