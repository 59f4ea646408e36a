// The events of a model: which ones an element listens to, and what triggers them.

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

/** The catch events that an active element instance listens to, apart from errors and escalations. */
export function listenedTo(model, { elementId, type }) {
  const all = [...model.elements.values()];
  const element = model.elements.get(elementId);
  if (!element) return [];
  const isBody = type === 'MULTI_INSTANCE_BODY';
  // The boundary events of a multi-instance activity belong to its body.
  const attached = isBody === Boolean(element.repeats) ? all.filter((one) => one.host === elementId) : [];
  const handlers = isBody
    ? []
    : all.filter((one) => one.ofEvent && one.inside === elementId).flatMap((one) => startEvents(model, one.id));
  const following =
    element.kind === 'eventBasedGateway'
      ? all.filter((one) => one.from === elementId).map((flow) => model.elements.get(flow.to))
      : [];
  const own = element.kind === 'intermediateCatchEvent' ? [element] : [];
  return [...own, ...following, ...attached, ...handlers].filter((one) =>
    ['timer', 'signal', 'conditional'].includes(one?.event),
  );
}
