// The BPMN reader: extracts the elements of a process and their diagram positions.

import { layout } from './layout.js';

const CONTAINERS = new Set(['process', 'subProcess', 'adHocSubProcess', 'transaction']);
const child = (element, name) => [...element.children].find((one) => one.localName === name);

/** The properties of an element that the diagram needs. */
function describe(element) {
  const is = (name) => element.getAttribute(name);
  const parts = [...element.children];
  const events = parts.filter((one) => one.localName.endsWith('EventDefinition'));
  const loop = parts.find((one) => one.localName.endsWith('LoopCharacteristics'));
  const repeats = loop && (loop.getAttribute('isSequential') === 'true' ? 'sequential' : 'parallel');
  return {
    id: is('id'),
    kind: element.localName,
    name: is('name') ?? child(element, 'text')?.textContent ?? '',
    event: events.length > 1 ? 'multiple' : events[0]?.localName.replace('EventDefinition', ''),
    interrupts: is('cancelActivity') !== 'false' && is('isInterrupting') !== 'false',
    repeats: loop?.localName === 'standardLoopCharacteristics' ? 'loop' : repeats,
    compensates: is('isForCompensation') === 'true',
    ofEvent: is('triggeredByEvent') === 'true',
    from: is('sourceRef'),
    to: is('targetRef'),
    host: is('attachedToRef'),
    inside: element.parentElement.getAttribute('id'),
    holds: CONTAINERS.has(element.localName),
    isEmpty: element.localName === 'participant' && !is('processRef'),
  };
}

const numbers = (element, ...names) => names.map((name) => Number(element.getAttribute(name)));

function bounds(element) {
  const box = element && child(element, 'Bounds');
  if (!box) return null;
  const [x, y, width, height] = numbers(box, 'x', 'y', 'width', 'height');
  return { x, y, width, height };
}

/** Reads a plane of the model's diagram interchange data. */
function drawn(plane) {
  const shapes = [];
  const edges = [];
  for (const part of plane.children) {
    const id = part.getAttribute('bpmnElement');
    const label = bounds(child(part, 'BPMNLabel'));
    const box = bounds(part);
    const points = [...part.children].filter((one) => one.localName === 'waypoint').map((one) => numbers(one, 'x', 'y'));
    const [open, flat] = [part.getAttribute('isExpanded') === 'true', part.getAttribute('isHorizontal') !== 'false'];
    if (box) shapes.push({ id, ...box, label, open, flat });
    else if (points.length > 1) edges.push({ id, points, label });
  }
  return { of: plane.getAttribute('bpmnElement'), shapes, edges };
}

/**
 * Reads one process of a model: its elements by id, and its drawings, with the main one first and
 * collapsed sub-processes after it. A model without a diagram is laid out automatically.
 */
export function readModel(xml, processId) {
  const elements = new Map();
  for (const element of xml.querySelectorAll('[id]')) {
    if (element.parentElement) elements.set(element.getAttribute('id'), describe(element));
  }
  const own = (id) => {
    let at = elements.get(id);
    while (at && at.kind !== 'process') at = elements.get(at.inside);
    return at?.id === processId;
  };
  const planes = [...xml.getElementsByTagNameNS('*', 'BPMNPlane')].map(drawn);
  const drawings = planes.filter((plane) => plane.shapes.some((shape) => shape.id !== processId && own(shape.id)));
  if (drawings.length === 0) drawings.push(layout(elements, processId));
  const root = drawings.findIndex((plane) => !elements.get(plane.of)?.holds || plane.of === processId);
  if (root > 0) drawings.unshift(...drawings.splice(root, 1));
  return { elements, drawings, own };
}
