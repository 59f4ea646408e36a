// The events of a model, and what triggers them.

const part = (xml, ending) => [...xml.children].find((one) => one.localName.endsWith(ending));

/** The name of the message or signal of an event; empty if the model has none. */
export function triggerName(model, event) {
  const definition = part(event.xml, 'EventDefinition');
  const reference = definition?.getAttribute('messageRef') ?? definition?.getAttribute('signalRef');
  return model.elements.get(reference)?.name ?? '';
}

/** The expression of a timer or a condition. */
export const triggerText = (event) => part(event.xml, 'EventDefinition')?.textContent.trim() ?? '';

/** The start events directly inside a process or sub-process. */
export const startEvents = (model, scope) =>
  [...model.elements.values()].filter((one) => one.kind === 'startEvent' && one.inside === scope);
