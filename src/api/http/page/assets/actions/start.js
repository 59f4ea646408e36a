// The dialog that starts a process instance.

import { send, withJson } from '../client/api.js';
import { loadRelease, supports } from '../client/embedded.js';
import { extension } from '../model/bpmn.js';
import { done } from '../ui/act.js';
import { Dialog, field } from '../ui/dialog.js';
import { draftOf } from '../ui/drafts.js';
import { make } from '../dom.js';
import { formFields } from '../forms/form.js';
import { indented, jsonField } from '../ui/json.js';
import { withTenant } from '../ui/tenants.js';
import { modelOf } from '../client/models.js';
import { variablesRead } from '../model/reads.js';
import { loadForm } from '../client/user-tasks.js';

/** Loads the form of the process's plain start event, as `loadForm` does. */
async function startForm(definition) {
  const { processDefinitionKey: key, processDefinitionId: id } = definition;
  const model = await modelOf(definition);
  const start = [...model.elements.values()].find(
    (one) => one.kind === 'startEvent' && one.inside === id && !one.event,
  );
  const form = start && extension(start.xml, 'formDefinition');
  return loadForm({
    model,
    reference: form?.getAttribute('formKey'),
    path: form?.hasAttribute('formId') && `process-definitions/${key}/form`,
  });
}

/** The outcome for a new instance. */
export const started = ({ processInstanceKey: key }) =>
  done(`Instance ${key} has started.`, { go: `#instances/${key}` });

/** Names the variables that the model reads. */
async function hint(definition) {
  const names = variablesRead(await modelOf(definition), definition.processDefinitionId);
  return names.length > 0 ? `The model reads ${names.join(', ')}. Workers, forms or messages may set some later.` : '';
}

/**
 * Prompts for the initial variables, starts an instance and navigates to it. The start form is not
 * used with `given` variables, or for a start `at` another element.
 */
export async function startDialog(definition, { given = undefined, at = undefined }) {
  const { processDefinitionId: id, version, name } = definition;
  const last = await draftOf(['variables', id]);
  /** @type {{ schema?: any, note?: string }} */
  const { schema, note } =
    given || at
      ? {}
      : await startForm(definition).catch((error) => ({ note: `The form could not be loaded: ${error.message}` }));
  const fields = schema
    ? formFields(schema, {})
    : jsonField('Variables, as JSON', indented(given?.json ?? last.read() ?? '{}'));
  const remark = make('p', { class: 'muted' }, given?.remark ?? (schema ? '' : await hint(definition)));
  const request = {
    // Not by its key, which access rules cannot always resolve.
    processDefinitionId: id,
    processDefinitionVersion: version,
    startInstructions: at && [{ elementId: at.id }],
    tenantId: definition.tenantId,
    tags: given?.tags,
  };
  await loadRelease();
  const businessId = field('Business id (optional)', { value: given?.businessId ?? '' });
  businessId.element.hidden = !supports('businessIds');
  const title = `Start ${withTenant(name || id, definition)}${at ? ` at “${at.name || at.id}”` : ''}`;
  return new Dialog(
    title,
    'Start',
    [make('p', { class: 'warn' }, note ?? ''), remark, fields, businessId],
    async () => {
      const variables = await fields.read();
      const named = { ...request, businessId: businessId.read() || undefined };
      const made = await send('POST', 'process-instances', withJson(named, 'variables', variables));
      last.write(variables);
      return started(made);
    },
  );
}
