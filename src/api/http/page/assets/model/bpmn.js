// The BPMN reader: extracts the elements of a process and their diagram positions.

import { layout } from './layout.js';

const CONTAINERS = new Set(['process', 'subProcess', 'adHocSubProcess', 'transaction']);

/** The first child of an XML element with this local name. */
export const child = (element, name) => [...(element?.children ?? [])].find((one) => one.localName === name);

/** The extension element with this local name, such as `formDefinition`. */
export const extension = (element, name) => child(child(element, 'extensionElements'), name);

/** An attribute by its local name, whatever its namespace. */
export const attribute = (element, name) =>
  [...(element?.attributes ?? [])].find((one) => one.localName === name)?.value;

/** The JSON text of a form that is part of the model, or an empty text. */
export function embeddedForm({ elements }, id) {
  return elements.get(id)?.kind === 'userTaskForm' ? elements.get(id).xml.textContent : '';
}

/** The properties of an element that the page needs most. The others are in `xml`. */
function describe(element) {
  const is = (name) => element.getAttribute(name);
  const parts = [...element.children];
  const events = parts.filter((one) => one.localName.endsWith('EventDefinition'));
  const loop = parts.find((one) => one.localName.endsWith('LoopCharacteristics'));
  const repeats = loop && (loop.getAttribute('isSequential') === 'true' ? 'sequential' : 'parallel');
  const several = is('parallelMultiple') === 'true' ? 'parallelMultiple' : 'multiple';
  return {
    id: is('id'),
    kind: element.localName,
    name: is('name') ?? child(element, 'text')?.textContent ?? '',
    event: events.length > 1 ? several : events[0]?.localName.replace('EventDefinition', ''),
    interrupts: (is('cancelActivity') ?? is('isInterrupting') ?? 'true').trim() === 'true',
    repeats: loop?.localName === 'standardLoopCharacteristics' ? 'loop' : repeats,
    compensates: is('isForCompensation') === 'true',
    ofEvent: is('triggeredByEvent') === 'true',
    from: is('sourceRef'),
    to: is('targetRef'),
    host: is('attachedToRef'),
    inside: element.parentElement.getAttribute('id'),
    holds: CONTAINERS.has(element.localName),
    isEmpty: element.localName === 'participant' && !is('processRef'),
    xml: element,
  };
}

const numbers = (element, ...names) => names.map((name) => Number(element.getAttribute(name)) || 0);

function bounds(element) {
  const box = child(element, 'Bounds');
  if (!box) return null;
  const [x, y, width, height] = numbers(box, 'x', 'y', 'width', 'height');
  return { x, y, width: Math.max(width, 0), height: Math.max(height, 0) };
}

/** Reads a plane of the model's diagram interchange data. */
function drawn(plane, elements) {
  const shapes = [];
  const edges = [];
  for (const part of plane.children) {
    const is = (name) => attribute(part, name);
    const id = is('bpmnElement');
    if (!elements.has(id)) continue;
    const labelPart = child(part, 'BPMNLabel');
    const colours = {
      fill: is('background-color') ?? is('fill'),
      stroke: is('border-color') ?? is('stroke'),
      words: attribute(labelPart, 'color'),
    };
    const common = { id, label: bounds(labelPart), colours };
    const box = bounds(part);
    const points = [...part.children]
      .filter((one) => one.localName === 'waypoint')
      .map((one) => numbers(one, 'x', 'y'));
    if (box)
      shapes.push({
        ...common,
        ...box,
        open: is('isExpanded') === 'true',
        flat: is('isHorizontal') !== 'false',
        isPlain: is('isMarkerVisible') !== 'true',
      });
    else if (points.length > 1)
      edges.push({ ...common, points, isReply: is('messageVisibleKind') === 'non_initiating' });
  }
  return { of: plane.getAttribute('bpmnElement'), shapes, edges };
}

/** The ids of the elements around one, innermost first. */
export function ancestors(elements, id) {
  const found = [];
  for (let at = elements.get(id)?.xml.parentElement; at; at = at.parentElement) found.push(at.getAttribute('id'));
  return found;
}

/**
 * Adds a plane to `drawings`, and then those of its collapsed sub-processes. Their content is on a
 * plane of its own, or in older files on their parent's. Without either it is laid out automatically.
 */
function addDrawing(drawings, plane, planes, elements) {
  const collapsed = new Set(
    plane.shapes
      .filter((shape) => !shape.open && elements.get(shape.id).holds && shape.id !== plane.of)
      .map((shape) => shape.id),
  );
  const hiddenIn = ({ id }) => ancestors(elements, id).findLast((outer) => collapsed.has(outer));
  const partOf = (id) => ({
    of: id ?? plane.of,
    shapes: plane.shapes.filter((one) => hiddenIn(one) === id),
    edges: plane.edges.filter((one) => hiddenIn(one) === id),
  });
  const drawing = partOf(undefined);
  drawings.push(drawing);
  for (const { id } of drawing.shapes) {
    if (!collapsed.has(id) || drawings.some((one) => one.of === id)) continue;
    const inner =
      [planes.find((one) => one.of === id), partOf(id)].find((one) => one?.shapes.length > 0) ?? layout(elements, id);
    if (inner.shapes.length > 0) addDrawing(drawings, inner, planes, elements);
  }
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
  const own = (id) => id === processId || ancestors(elements, id).includes(processId);
  const planes = [...xml.getElementsByTagNameNS('*', 'BPMNPlane')].map((plane) => drawn(plane, elements));
  const isOwn = ({ id }) => own(id) || elements.get(id).xml.getAttribute('processRef') === processId;
  const root = planes.find(
    (plane) => (plane.of === processId || !elements.get(plane.of)?.holds) && plane.shapes.some(isOwn),
  );
  const drawings = [];
  addDrawing(drawings, root ?? layout(elements, processId), planes, elements);
  return { elements, drawings, own };
}
