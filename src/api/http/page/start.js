// The dialog that starts a process instance.

import { get, send, withJson } from './api.js';
import { openDialog } from './dialog.js';
import { formFields } from './form.js';
import { indented, jsonField } from './json.js';
import { notice } from './notice.js';

/** Fetches the schema of a linked form, or null if there is none. */
export async function formAt(path, signal) {
  const form = await get(path, signal);
  if (!form) return null;
  return typeof form.schema === 'string' ? JSON.parse(form.schema) : form.schema;
}

/** Prompts for the initial variables, starts an instance and navigates to it. */
export async function openStartDialog(definition) {
  const { processDefinitionKey: key, processDefinitionId: id, name } = definition;
  const storageKey = `beegate-variables ${id}`;
  let schema = null;
  try {
    schema = definition.hasStartForm ? await formAt(`process-definitions/${key}/form`) : null;
  } catch (error) {
    notice('bad', `The form of ${name || id} could not be loaded: ${error.message}`);
  }
  const fields = schema ? formFields(schema, {}) : jsonField('Variables, as JSON', indented(sessionStorage.getItem(storageKey) ?? '{}'));
  openDialog(`Start ${name || id}`, 'Start', [fields], async () => {
    const variables = fields.read();
    const made = await send('POST', 'process-instances', withJson({ processDefinitionKey: key }, 'variables', variables));
    sessionStorage.setItem(storageKey, variables);
    location.hash = `#instances/${made.processInstanceKey}`;
  });
}
