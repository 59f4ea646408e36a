// Publishing the message that an element waits for. A message cannot choose its instance.

import { itemsOrNone, send, withJson } from '../client/api.js';
import { make } from '../dom.js';
import { done } from '../ui/act.js';
import { Dialog } from '../ui/dialog.js';
import { jsonField } from '../ui/json.js';

/** Maximum number of other instances that are named. */
const NAMED_MAX = 5;

/** A sentence on what else waits for the same message and key; empty if nothing does. */
async function rivalsOf({ messageName, correlationKey }, node) {
  const messageSubscriptionState = { $in: ['CREATED', 'MIGRATED'] };
  const filter = { messageName, correlationKey, tenantId: node.tenantId, messageSubscriptionState };
  const waiting = await itemsOrNone('message-subscriptions', { filter });
  // A start event's subscription has no instance.
  const others = waiting.filter((one) => one.processInstanceKey > 0 && one.elementInstanceKey !== node.key);
  if (others.length === 0) return '';
  const keys = [...new Set(others.map((one) => one.processInstanceKey))];
  const names = keys.slice(0, NAMED_MAX).join(', ') + (keys.length > NAMED_MAX ? ' and others' : '');
  return `The same message and key are also awaited in ${keys.length === 1 ? 'instance' : 'instances'} ${names}.`;
}

export async function publish(wait, node) {
  const { messageName: name, correlationKey } = wait;
  const rivals = await rivalsOf(wait, node);
  const rule = 'A message reaches one waiting element of each process, and that may be another than this one.';
  const variables = jsonField('Variables, as JSON', '{}');
  const warning = make('p', { class: 'warn' }, rivals && `${rivals} ${rule}`);
  return new Dialog(`Publish the message “${name}”`, 'Publish', [warning, variables], async () => {
    // Unlike a publication, this fails if nothing waits any more, and names an instance that it has reached.
    const request = withJson({ name, correlationKey, tenantId: node.tenantId }, 'variables', variables.read());
    const reached = String((await send('POST', 'messages/correlation', request)).processInstanceKey);
    const message = `The message has reached instance ${reached}.`;
    if (reached === node.process.key && !rivals) return done(message);
    const link = reached !== node.process.key && [`#instances/${reached}`, 'Open that instance'];
    return { tone: 'warn', message: `${message} ${rule}`, link };
  });
}
