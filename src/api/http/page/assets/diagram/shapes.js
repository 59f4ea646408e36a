// The shapes, flows and labels of a diagram, in the notation and the colours of Camunda's Modeler.

import { attribute, child } from '../model/bpmn.js';
import { make } from '../dom.js';
import { ICONS } from './icons.js';

const SVG = 'http://www.w3.org/2000/svg';
/** The size of an external label that has no bounds. */
const LABEL = { width: 90, height: 20 };
/** The width of the title bar of a pool or lane. */
const TITLE_BAR = 30;
const CORNER = 5;
const COLOUR = /^(#[\da-f]+|[a-z]+|(rgb|hsl)a?\([\d\s.,%]+\))$/i;

export function svg(name, attributes = {}, ...children) {
  const element = document.createElementNS(SVG, name);
  for (const [key, value] of Object.entries(attributes)) if (value !== undefined) element.setAttribute(key, value);
  element.append(...children);
  return element;
}

const isEvent = ({ kind }) => kind.endsWith('Event');
const isGateway = ({ kind }) => kind.endsWith('Gateway');
const isActivity = ({ kind, holds }) => holds || /(task|activity)$/i.test(kind);
/** Whether instances can be at this element. */
export const isFlowNode = (element) => isEvent(element) || isGateway(element) || isActivity(element);

const path = (d, kind) => svg('path', { d, class: kind });
const icon = (name, x, y, kind = '', scale = 1) =>
  svg('path', {
    d: ICONS[name],
    class: `icon ${kind}`,
    'data-icon': name,
    transform: `translate(${x} ${y}) scale(${scale})`,
  });
const box = ({ width, height }, radius, inset = 0, kind = 'shape') =>
  svg('rect', {
    x: inset,
    y: inset,
    width: Math.max(width - 2 * inset, 0),
    height: Math.max(height - 2 * inset, 0),
    rx: radius,
    class: kind,
  });

/** A label that wraps automatically. */
const words = (value, { x = 0, y = 0, width, height }, kind = '', transform) =>
  svg(
    'foreignObject',
    { x, y, width, height, class: `words ${kind}`, transform },
    make('div', {}, make('span', {}, value)),
  );

/** Applies the model's colours. The dark theme keeps their hue and inverts their lightness. */
function paint(group, colours = {}) {
  for (const [name, colour] of Object.entries(colours)) {
    if (!COLOUR.test(colour ?? '') || !CSS.supports('color', colour)) continue;
    group.style.setProperty(`--${name}`, `light-dark(${colour}, oklch(from ${colour} calc(1.22 - l) c h))`);
  }
  return group;
}

/** The icon of the element's template, such as a connector's. An SVG image runs no scripts. */
function templateIcon({ xml }, x, y) {
  const href = attribute(xml, 'modelerTemplateIcon');
  if (!/^data:image\//i.test(href ?? '')) return null;
  return svg(
    'g',
    { transform: `translate(${x - 9} ${y - 9})` },
    box({ width: 18, height: 18 }, 4, -1, 'backing'),
    svg('image', { href, width: 18, height: 18 }),
  );
}

function eventIcon({ event, kind }, x, y, scale) {
  const throws = kind === 'intermediateThrowEvent' || kind === 'endEvent';
  return Object.hasOwn(ICONS, event) ? icon(event, x, y, throws ? 'solid' : '', scale) : '';
}

function event(element, { width, height }) {
  const [cx, cy, r] = [width / 2, height / 2, Math.round((width + height) / 4)];
  const isDouble = element.kind !== 'startEvent' && element.kind !== 'endEvent';
  const inner = isDouble ? svg('circle', { cx, cy, r: Math.max(r - 3, 0), class: 'inner' }) : '';
  return [
    svg('circle', { cx, cy, r, class: 'shape' }),
    inner,
    templateIcon(element, cx, cy) ?? eventIcon(element, cx, cy),
  ];
}

function gateway({ kind, xml }, { width, height, isPlain }) {
  const [x, y] = [width / 2, height / 2];
  const diamond = svg('polygon', { points: `${x},0 ${width},${y} ${x},${height} 0,${y}`, class: 'shape' });
  if (kind === 'exclusiveGateway' && isPlain) return [diamond];
  if (kind !== 'eventBasedGateway') return [diamond, icon(kind, x, y, 'strong')];
  if (xml.getAttribute('eventGatewayType') === 'Parallel') return [diamond, icon('parallelEventGateway', x, y)];
  return [diamond, icon(xml.getAttribute('instantiate') === 'true' ? 'instantiatingGateway' : kind, x, y)];
}

/** The icon in the corner of an activity. A collapsed event sub-process shows its start event. */
function activityIcon(element, isOpen, elements) {
  const { kind, id, xml } = element;
  if (element.ofEvent && !isOpen) {
    const starts = [...elements.values()].filter((one) => one.inside === id && one.kind === 'startEvent');
    const ring = svg('circle', { cx: 15, cy: 15, r: 10, class: starts[0]?.interrupts ? 'ring' : 'ring broken' });
    return starts.length === 1 ? [ring, eventIcon(starts[0], 15, 15, 0.6)] : [];
  }
  if (kind === 'receiveTask' && xml.getAttribute('instantiate') === 'true')
    return [svg('circle', { cx: 15, cy: 15, r: 10, class: 'ring' }), icon(kind, 15, 15, '', 0.6)];
  return [
    templateIcon(element, 14, 14) ??
      (Object.hasOwn(ICONS, kind) ? icon(kind, 16, 15, kind === 'sendTask' ? 'solid' : '') : ''),
  ];
}

function activity(element, shape, elements) {
  const { width, height } = shape;
  const isOpen = element.holds && shape.open;
  const isClosed = element.kind === 'callActivity' || (element.holds && !isOpen);
  const signs = [
    element.compensates && 'compensate',
    element.repeats,
    isClosed && 'closed',
    element.kind === 'adHocSubProcess' && 'adHoc',
  ].filter(Boolean);
  return [
    box(shape, 10),
    element.kind === 'transaction' ? box(shape, 7, 3, 'inner') : '',
    ...activityIcon(element, isOpen, elements),
    ...signs.map((sign, index) => icon(sign, width / 2 + (index - (signs.length - 1) / 2) * 19, height - 12, 'sign')),
    words(
      element.name,
      { x: 7, y: isOpen ? 7 : 0, width: Math.max(width - 14, 0), height: isOpen ? 20 : height },
      isOpen ? 'top' : '',
    ),
  ];
}

function pool({ name, kind, isEmpty, xml }, shape) {
  const { width, height, flat } = shape;
  const thickness = isEmpty ? (flat ? height : width) : TITLE_BAR;
  const isTurned = flat !== isEmpty;
  const title = words(
    name,
    { width: isTurned ? height : width, height: thickness },
    '',
    isTurned ? `translate(0 ${height}) rotate(-90)` : undefined,
  );
  const bar =
    kind === 'participant' && !isEmpty
      ? path(flat ? `M${TITLE_BAR} 0V${height}` : `M0 ${TITLE_BAR}H${width}`, 'inner')
      : '';
  return [
    box(shape, 0),
    bar,
    title,
    child(xml, 'participantMultiplicity') ? icon('parallel', width / 2, height - 10, 'sign') : '',
  ];
}

function data({ kind, xml }, { width, height }, elements) {
  if (kind.startsWith('dataStore')) {
    const rim = (y) => `M0 ${y}A${width / 2} 6 0 0 0 ${width} ${y}`;
    return [
      path(`M0 6A${width / 2} 6 0 0 1 ${width} 6V${height - 6}A${width / 2} 6 0 0 1 0 ${height - 6}Z`, 'shape'),
      path([6, 12, 18].map(rim).join(''), 'inner'),
    ];
  }
  const isCollection = [xml, elements.get(xml.getAttribute('dataObjectRef'))?.xml].some(
    (one) => one?.getAttribute('isCollection') === 'true',
  );
  return [
    path(`M0 0H${width - 12}L${width} 12V${height}H0ZM${width - 12} 0V12H${width}`, 'shape'),
    isCollection ? icon('parallel', width / 2, height - 10, 'sign') : '',
    kind === 'dataInput' || kind === 'dataOutput'
      ? icon('dataArrow', 10, 10, kind === 'dataOutput' ? 'solid' : '')
      : '',
  ];
}

function content(element, shape, elements) {
  const { kind, name } = element;
  if (isEvent(element)) return event(element, shape);
  if (isGateway(element)) return gateway(element, shape);
  if (isActivity(element)) return activity(element, shape, elements);
  if (kind === 'participant' || kind === 'lane') return pool(element, shape);
  if (kind === 'group') return [box(shape, 10)];
  if (kind !== 'textAnnotation') return data(element, shape, elements);
  return [
    path(`M10 0H0V${shape.height}H10`, 'shape'),
    words(name, { x: 7, y: 7, width: Math.max(shape.width - 14, 0), height: shape.height }, 'note'),
  ];
}

/** The outline around a flow node. That of a gateway follows its edges, to leave its label free. */
function outline(element, shape) {
  if (!element.kind.endsWith('Gateway')) return box(shape, isEvent(element) ? shape.width : 14, -5, 'halo');
  const { width, height } = shape;
  return path(`M${width / 2} -6L${width + 6} ${height / 2}L${width / 2} ${height + 6}L-6 ${height / 2}Z`, 'halo');
}

/** Draws a shape. A flow node also has a `halo`, which shows its state without changing its colours. */
export function drawShape(element, shape, elements) {
  const kinds = ['node', element.kind, !element.interrupts && 'dashed', element.ofEvent && 'dotted']
    .filter(Boolean)
    .join(' ');
  const halo = isFlowNode(element) ? outline(element, shape) : '';
  const attributes = { transform: `translate(${shape.x} ${shape.y})`, class: kinds, 'data-element': shape.id };
  return paint(svg('g', attributes, halo, ...content(element, shape, elements)), shape.colours);
}

const distance = ([x, y], [toX, toY]) => Math.hypot(toX - x, toY - y);

/** The point at a distance from `from`, in the direction of `to`. */
const towards = (from, to, length) =>
  from.map((value, side) => value + ((to[side] - value) * length) / (distance(from, to) || 1));

function roundedLine(points) {
  const corners = points.slice(1, -1).map((point, index) => {
    const [before, after] = [points[index], points[index + 2]];
    const radius = Math.min(CORNER, distance(point, before) / 2, distance(point, after) / 2);
    return `L${towards(point, before, radius)}Q${point} ${towards(point, after, radius)}`;
  });
  return `M${points[0]}${corners.join('')}L${points.at(-1)}`;
}

/** The marks at the ends of flows. Each has the end at 0, 0, and the flow along the positive x axis. */
const ENDS = {
  arrow: 'M1 0L11-5V5Z',
  openArrow: 'M11-5L1 0L11 5',
  hollowArrow: 'M1 0L12-5V5Z',
  circle: 'M-5 0A5 5 0 1 0 5 0A5 5 0 1 0-5 0Z',
  default: 'M6-6L11 6',
  conditional: 'M1 0L9-4L17 0L9 4Z',
};

/** The names of the marks at a flow's start and end. */
function endsOf({ id, kind, from, xml }, elements) {
  if (kind === 'messageFlow') return ['circle', 'hollowArrow'];
  if (kind === 'association')
    return (
      { One: [null, 'openArrow'], Both: ['openArrow', 'openArrow'] }[xml.getAttribute('associationDirection')] ?? []
    );
  if (kind !== 'sequenceFlow') return [null, 'openArrow'];
  const source = elements.get(from);
  if (source?.xml.getAttribute('default') === id) return ['default', 'arrow'];
  return [source && isActivity(source) && child(xml, 'conditionExpression') ? 'conditional' : null, 'arrow'];
}

function endMark(name, [end, ...others]) {
  const next = others.find((point) => distance(point, end) > 0) ?? end;
  const angle = (Math.atan2(next[1] - end[1], next[0] - end[0]) * 180) / Math.PI;
  return name
    ? svg('path', {
        d: ENDS[name],
        class: `end ${name}`,
        'data-icon': name,
        transform: `translate(${end}) rotate(${angle})`,
      })
    : '';
}

function middleOf(points) {
  let left = points.slice(1).reduce((sum, point, index) => sum + distance(points[index], point), 0) / 2;
  let index = 0;
  for (; index < points.length - 2 && distance(points[index], points[index + 1]) < left; index += 1)
    left -= distance(points[index], points[index + 1]);
  return towards(points[index], points[index + 1], left);
}

export function drawFlow(element, { id, points, colours, isReply }, elements) {
  const [start, end] = endsOf(element, elements);
  const group = svg(
    'g',
    { class: `flow ${element.kind}`, 'data-element': id },
    path(roundedLine(points), 'shape'),
    endMark(start, points),
    endMark(end, points.toReversed()),
  );
  const message = elements.get(element.xml.getAttribute('messageRef'));
  if (message) {
    const [x, y] = middleOf(points);
    group.append(
      icon('message', x, y, isReply ? 'solid' : ''),
      words(message.name, { x: x - 50, y: y + 17, width: 100, height: 20 }, 'top'),
    );
  }
  return paint(group, colours);
}

/** The bounds of an external label: those in the model, or else the usual place. */
function labelBounds(element, { label, points, x, y, width, height }) {
  if (label) {
    const wide = Math.max(label.width, LABEL.width);
    return { ...label, x: label.x + (label.width - wide) / 2, width: wide, inked: label };
  }
  let centre = [x + width / 2, y + (element.kind === 'group' ? 0 : height) + LABEL.height / 2];
  if (points) {
    const [from, to] = points.slice(Math.floor(points.length / 2) - 1);
    const isVertical = from[0] === to[0];
    centre = [(from[0] + to[0]) / 2 + (isVertical ? 15 : 0), (from[1] + to[1]) / 2 - (isVertical ? 0 : 15)];
  }
  return { x: centre[0] - LABEL.width / 2, y: centre[1] - LABEL.height / 2, ...LABEL };
}

/** The external label of an event, gateway, data element, group or flow: `{ group, bounds }`, or null. */
export function drawLabel(element, part, elements) {
  const { kind, xml } = element;
  const name =
    kind === 'group' ? elements.get(xml.getAttribute('categoryValueRef'))?.xml.getAttribute('value') : element.name;
  if (
    !name ||
    isActivity(element) ||
    ['participant', 'lane', 'textAnnotation'].includes(kind) ||
    /association$/i.test(kind)
  )
    return null;
  const bounds = labelBounds(element, part);
  const group = svg(
    'g',
    { class: 'label', 'data-label': part.id },
    words(name, { ...bounds, height: Math.max(bounds.height, 14) }, 'top beside'),
  );
  return { group: paint(group, part.colours), bounds: bounds.inked ?? bounds };
}
