// The diagram: renders a model and marks the state of its instances.

import './badges.js';
import './shapes.js';
import './viewport.js';
import { make, text } from './dom.js';
import { count } from './format.js';
import { ICONS } from './icons.js';

const SVG = 'http://www.w3.org/2000/svg';
const MARGIN = 24;
/** Width of an external label. */
const LABEL_WIDTH = 96;
const SHORT = new Intl.NumberFormat('en', { notation: 'compact', maximumFractionDigits: 1 });

/** The states that are counted per element, each with its badge symbol. */
const BADGES = [['incidents', '!'], ['active', '▶'], ['completed', '✓'], ['canceled', '×']];

function svg(name, attributes = {}, ...children) {
  const element = document.createElementNS(SVG, name);
  for (const [key, value] of Object.entries(attributes)) if (value !== undefined) element.setAttribute(key, value);
  element.append(...children);
  return element;
}

const path = (d, kind, x = 0, y = 0) => svg('path', { d, class: kind, transform: `translate(${x} ${y})` });
const box = (shape, radius, inset = 0, kind = 'shape') => svg('rect', {
  x: inset, y: inset, width: shape.width - 2 * inset, height: shape.height - 2 * inset, rx: radius, class: kind,
});

/** A label that wraps automatically. */
const labelBox = (value, x, y, width, height, kind) => svg('foreignObject', { x, y, width, height, class: kind }, make('div', {}, make('span', {}, value)));

const isContainer = (kind) => kind === 'participant' || kind === 'lane';
const isEvent = (kind) => kind.endsWith('Event');
const isGateway = (kind) => kind.endsWith('Gateway');

/** "Charge card, service task". */
const named = ({ name, id, kind }) => `${name || id}, ${kind.replace(/[A-Z]/g, (letter) => ` ${letter.toLowerCase()}`)}`;

function event(element, { width, height }) {
  const [x, y] = [width / 2, height / 2];
  const circle = (radius) => svg('circle', { cx: x, cy: y, r: radius, class: 'shape' });
  const parts = [circle(x)];
  if (element.kind === 'intermediateCatchEvent' || element.kind === 'intermediateThrowEvent' || element.kind === 'boundaryEvent') parts.push(circle(x - 3));
  const throws = element.kind === 'intermediateThrowEvent' || element.kind === 'endEvent';
  if (element.event in ICONS) parts.push(path(ICONS[element.event], throws ? 'icon solid' : 'icon', x, y));
  return parts;
}

function gateway(element, { width, height }) {
  const [x, y] = [width / 2, height / 2];
  return [path(`M${x} 0L${width} ${y}L${x} ${height}L0 ${y}Z`, 'shape'), path(ICONS[element.kind] ?? '', 'icon strong', x, y)];
}

function activity(element, shape) {
  const { width, height } = shape;
  const parts = [box(shape, 10)];
  if (element.kind === 'callActivity') parts.push(box(shape, 8, 3, 'inner'));
  if (element.kind in ICONS) parts.push(path(ICONS[element.kind], 'icon', 15, 15));
  const open = element.holds && shape.open;
  const signs = [element.repeats, element.compensates && 'compensate', element.kind === 'adHocSubProcess' && 'adHoc', element.holds && !open && 'closed'].filter(Boolean);
  signs.forEach((sign, index) => parts.push(path(ICONS[sign], 'icon', width / 2 + (index - (signs.length - 1) / 2) * 20, height - 12)));
  const above = signs.length > 0 ? 20 : 2;
  parts.push(open ? labelBox(element.name, 8, 4, width - 16, 24, 'words top') : labelBox(element.name, 4, 2, width - 8, height - above - 2, 'words'));
  return parts;
}

/** Pools, lanes, data, notes and whatever else is drawn. */
function other(element, shape) {
  const { width, height } = shape;
  if (element.isEmpty) return [box(shape, 0), labelBox(element.name, 0, 0, width, height, 'words')];
  if (isContainer(element.kind)) {
    const title = shape.flat
      ? svg('text', { transform: `translate(19 ${height / 2}) rotate(-90)`, class: 'pool' }, element.name)
      : svg('text', { x: width / 2, y: 19, class: 'pool' }, element.name);
    return [box(shape, 0), title];
  }
  if (element.kind === 'textAnnotation') return [path(`M12 0H0V${height}H12`, 'line'), labelBox(element.name, 6, 2, width - 6, height, 'words note')];
  if (element.kind === 'group') return [box(shape, 10, 0, 'line dashed')];
  if (element.kind.startsWith('dataStore')) {
    const curve = `C0 12 ${width} 12 ${width} 6`;
    return [path(`M0 6C0-2 ${width}-2 ${width} 6V${height - 6}C${width} ${height} 0 ${height} 0 ${height - 6}ZM0 6${curve}`, 'shape')];
  }
  return [path(`M0 0H${width - 12}L${width} 12V${height}H0ZM${width - 12} 0V12H${width}`, 'shape')];
}

function content(element, shape) {
  if (isEvent(element.kind)) return event(element, shape);
  if (isGateway(element.kind)) return gateway(element, shape);
  const isActivity = element.holds || /(task|activity)$/i.test(element.kind);
  return isActivity ? activity(element, shape) : other(element, shape);
}

/**
 * The external label of an event, gateway or data object: at the model's position, or else below.
 */
function beside(element, shape) {
  if (!element.name || element.holds || /(task|activity|participant|lane|annotation)$/i.test(element.kind)) return null;
  const at = shape.label ?? { x: shape.x + shape.width / 2, y: shape.y + shape.height + 4, width: 0, height: 0 };
  const width = Math.max(at.width, LABEL_WIDTH);
  return labelBox(element.name, at.x + at.width / 2 - width / 2, at.y, width, Math.max(at.height, 14), 'words beside');
}

function flow(element, { points, label }) {
  const line = points.map((point) => point.join(' ')).join('L');
  const [from, to] = points.slice(-2);
  const angle = (Math.atan2(to[1] - from[1], to[0] - from[0]) * 180) / Math.PI;
  const parts = [path(`M${line}`, 'line')];
  if (element.kind !== 'association') {
    parts.push(svg('path', { d: 'M0 0L-11-5V5Z', class: 'tip', transform: `translate(${to}) rotate(${angle})` }));
  }
  if (element.name) {
    const middle = points[Math.floor((points.length - 1) / 2)];
    const next = points[Math.floor((points.length - 1) / 2) + 1];
    const at = label ?? { x: (middle[0] + next[0]) / 2, y: (middle[1] + next[1]) / 2 - 18, width: 0, height: 14 };
    const width = Math.max(at.width, LABEL_WIDTH);
    parts.push(labelBox(element.name, at.x + at.width / 2 - width / 2, at.y, width, at.height, 'words beside'));
  }
  return svg('g', { class: `flow ${element.kind}` }, ...parts);
}

/** The stacking order: pools, containers, flows, other elements, and finally boundary events. */
function depth(element) {
  if (isContainer(element.kind)) return 0;
  if (element.holds || element.kind === 'group') return 1;
  return element.kind === 'boundaryEvent' ? 4 : 3;
}

function extent(shapes, edges) {
  const corners = edges.flatMap((edge) => edge.points);
  for (const shape of shapes) {
    corners.push([shape.x, shape.y], [shape.x + shape.width, shape.y + shape.height]);
    if (shape.label) corners.push([shape.label.x, shape.label.y], [shape.label.x + shape.label.width, shape.label.y + shape.label.height]);
  }
  const side = (index, pick) => corners.reduce((found, corner) => pick(found, corner[index]), corners[0][index]);
  const [x, y] = [side(0, Math.min) - MARGIN, side(1, Math.min) - MARGIN];
  // Leave space for labels below elements, which have no bounds.
  return { x, y, width: side(0, Math.max) - x + MARGIN, height: side(1, Math.max) - y + MARGIN + 16 };
}

/** Lays out the badges along the top border, from right to left. */
function badges(shape, states) {
  const group = svg('g', { class: 'badges' });
  let right = shape.width + 8;
  for (const [state, sign] of BADGES) {
    if (!states[state]) continue;
    const label = `${sign} ${SHORT.format(states[state])}`;
    const width = 10 + label.length * 7;
    right -= width;
    group.append(svg('g', { class: `badge ${state}`, transform: `translate(${right} -10)` },
      svg('rect', { width, height: 18, rx: 9 }), svg('text', { x: width / 2, y: 13 }, label)));
    right -= 3;
  }
  return group;
}

/** Scrolls only `container` to centre an element that is out of view. */
function reveal(container, group) {
  const [outer, inner] = [container.getBoundingClientRect(), group.getBoundingClientRect()];
  if (inner.right > outer.right || inner.bottom > outer.bottom) {
    container.scrollBy(inner.left - outer.left - outer.width / 2, inner.top - outer.top - outer.height / 2);
  }
}

/**
 * Renders a model into `container`. The user can select one element with the mouse, or with the
 * arrow keys and Enter. `choose` receives its id, or null when it is deselected.
 */
export function draw(container, { elements, drawings, own }, choose) {
  const nodes = new Map();
  const flows = new Map();
  let chosen = null;
  let isNew = true;
  const pick = (id) => {
    nodes.get(chosen)?.group.setAttribute('aria-pressed', 'false');
    chosen = chosen === id ? null : id;
    nodes.get(chosen)?.group.setAttribute('aria-pressed', 'true');
    choose(chosen);
  };

  const pictures = drawings.map(({ of, shapes, edges }) => {
    const { x, y, width, height } = extent(shapes, edges);
    const layers = [[], [], [], [], []];
    for (const shape of shapes) {
      const element = elements.get(shape.id);
      if (!element) continue;
      const counts = own(shape.id) && !isContainer(element.kind) && element.kind !== 'process';
      const kinds = ['node', element.kind, !element.interrupts && 'dashed', element.ofEvent && 'dotted'].filter(Boolean).join(' ');
      const group = svg('g', { transform: `translate(${shape.x} ${shape.y})`, class: kinds }, ...content(element, shape));
      if (counts) {
        const title = svg('title', {}, named(element));
        group.prepend(title);
        for (const [name, value] of [['role', 'button'], ['tabindex', -1], ['aria-pressed', false], ['data-id', shape.id]]) group.setAttribute(name, value);
        nodes.set(shape.id, { group, title, shape, element });
      }
      const label = beside(element, shape);
      layers[depth(element)].push(group, ...(label ? [label] : []));
    }
    for (const edge of edges) {
      const element = elements.get(edge.id);
      if (!element) continue;
      const group = flow(element, edge);
      flows.set(edge.id, group);
      layers[2].push(group);
    }
    const picture = svg('svg', { viewBox: [x, y, width, height].join(' '), role: 'group' }, ...layers.flat());
    picture.style.setProperty('--width', `${Math.round(width)}px`);
    const inner = of !== drawings[0].of && elements.get(of);
    picture.setAttribute('aria-label', inner ? `Inside ${inner.name || inner.id}` : 'Diagram');
    return make('figure', {}, ...(inner ? [make('figcaption', {}, `Inside “${inner.name || inner.id}”`)] : []), picture);
  });
  container.replaceChildren(...pictures);

  // The diagram is a single tab stop; the arrow keys move within it.
  const order = [...nodes.values()].sort((a, b) => a.shape.x - b.shape.x || a.shape.y - b.shape.y).map(({ group }) => group);
  order[0]?.setAttribute('tabindex', 0);
  container.onclick = ({ target }) => {
    const id = target.closest('[data-id]')?.dataset.id;
    if (id) pick(id);
  };
  container.onkeydown = (event) => {
    const at = order.indexOf(event.target);
    if (at < 0) return;
    const step = { ArrowRight: 1, ArrowDown: 1, ArrowLeft: -1, ArrowUp: -1 }[event.key];
    if (event.key === 'Enter' || event.key === ' ') pick(event.target.dataset.id);
    else if (step) {
      const next = order.at((at + step) % order.length);
      order[at].setAttribute('tabindex', -1);
      next.setAttribute('tabindex', 0);
      next.focus();
    } else return;
    event.preventDefault();
  };

  return {
    /** Marks elements with their instance counts by state, and highlights the flows taken. */
    mark(states, taken = []) {
      const known = new Map(states.map((one) => [one.elementId, one]));
      for (const [id, { group, title, shape, element }] of nodes) {
        const own = known.get(id) ?? {};
        const summary = BADGES.filter(([state]) => own[state]).map(([state]) => `${count(own[state])} ${state === 'incidents' && own[state] === 1 ? 'incident' : state}`);
        const name = [named(element), ...summary].join(', ');
        if (title.textContent === name) continue;
        text(title, name);
        for (const [state] of BADGES) group.classList.toggle(state, Boolean(own[state]));
        group.querySelector('.badges')?.remove();
        group.append(badges(shape, own));
      }
      const busy = states.find((one) => (one.incidents || one.active) && nodes.has(one.elementId));
      if (isNew && busy) reveal(container, nodes.get(busy.elementId).group);
      isNew = false;
      const takenIds = new Set(taken);
      for (const [id, group] of flows) group.classList.toggle('taken', takenIds.has(id));
    },
    /** Clears the selection. */
    leave() {
      if (chosen) pick(chosen);
    },
  };
}
