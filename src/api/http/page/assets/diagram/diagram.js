// The diagram: shows one drawing of a model at a time, and marks the state of its instances.

import { STATES, drawBadges } from './badges.js';
import { ancestors } from '../model/bpmn.js';
import { button, make, text } from '../dom.js';
import { count } from '../format.js';
import { drawFlow, drawLabel, drawShape, isFlowNode, svg } from './shapes.js';
import { viewport } from './viewport.js';

const ZOOM_STEP = 1.3;
const PAN_STEP = 60;
const OPENER = 20;
const ARROWS = { ArrowRight: [1, 0], ArrowDown: [0, 1], ArrowLeft: [-1, 0], ArrowUp: [0, -1] };
const KEYS =
  'Arrow keys move between elements and Enter selects one. + and - zoom, 0 fits, Shift with an arrow key pans, and Escape leaves a sub-process.';

const nameOf = ({ name, id }) => name.replace(/\s+/g, ' ') || id;
/** "Charge card, service task". */
const described = (element) =>
  `${nameOf(element)}, ${element.kind.replace(/[A-Z]/g, (letter) => ` ${letter.toLowerCase()}`)}`;

function extent(boxes) {
  if (boxes.length === 0) return { x: 0, y: 0, width: 1, height: 1 };
  const edge = (pick, of) => boxes.map(of).reduce((a, b) => pick(a, b));
  const [x, y] = [edge(Math.min, (box) => box.x), edge(Math.min, (box) => box.y)];
  return {
    x,
    y,
    width: edge(Math.max, (box) => box.x + box.width) - x || 1,
    height: edge(Math.max, (box) => box.y + box.height) - y || 1,
  };
}

/** The stacking order of shapes: pools, lanes, expanded sub-processes, other shapes, boundary events. */
function depth({ kind, holds }, shape) {
  return { participant: 0, lane: 1, boundaryEvent: 4 }[kind] ?? (holds && shape.open ? 2 : 3);
}

/** The button at the corner of a collapsed sub-process or a call activity that opens it. */
function opener(element, shape) {
  const bounds = {
    x: shape.x + shape.width - OPENER / 2,
    y: shape.y + shape.height - OPENER / 2,
    width: OPENER,
    height: OPENER,
  };
  const attributes = {
    class: 'opener',
    role: 'button',
    tabindex: -1,
    'data-opens': element.id,
    transform: `translate(${bounds.x} ${bounds.y})`,
  };
  const group = svg(
    'g',
    attributes,
    svg('title', {}, `Open ${nameOf(element)}`),
    svg('rect', { width: OPENER, height: OPENER, rx: 4 }),
    svg('path', { d: 'M6 6L14 14M14 7V14H7' }),
  );
  return { group, bounds };
}

/** Renders one drawing. `stops` are the parts that the arrow keys visit, from left to right. */
function picture({ shapes, edges }, { elements, drawings, own }, entrances) {
  const rank = (shape) => depth(elements.get(shape.id), shape);
  const ordered = shapes.toSorted(
    (a, b) => rank(a) - rank(b) || (rank(a) < 3 ? b.width * b.height - a.width * a.height : 0),
  );
  const drawn = ordered.map((shape) => ({
    id: shape.id,
    bounds: shape,
    group: drawShape(elements.get(shape.id), shape, elements),
  }));
  const flows = edges.map((edge) => ({
    id: edge.id,
    bounds: extent(edge.points.map(([x, y]) => ({ x, y, width: 0, height: 0 }))),
    group: drawFlow(elements.get(edge.id), edge, elements),
  }));
  const labels = [...shapes, ...edges].map((part) => drawLabel(elements.get(part.id), part, elements)).filter(Boolean);
  const openers = shapes
    .filter(({ id }) => entrances.has(id) || drawings.some(({ of }) => of === id))
    .map((shape) => opener(elements.get(shape.id), shape));
  const nodes = drawn.filter(({ id }) => own(id) && isFlowNode(elements.get(id)));
  for (const { id, group } of nodes) {
    group.prepend(svg('title'));
    for (const [name, value] of [
      ['role', 'button'],
      ['tabindex', -1],
      ['data-id', id],
    ])
      group.setAttribute(name, value);
  }
  const all = [...drawn, ...flows, ...labels, ...openers];
  const stops = [...nodes, ...openers].sort((a, b) => a.bounds.x - b.bounds.x || a.bounds.y - b.bounds.y);
  const obstacles = [
    ...labels.map((one) => one.bounds),
    ...shapes.filter((shape) => rank(shape) >= 3 && isFlowNode(elements.get(shape.id))),
  ];
  return { all, nodes, flows, stops, obstacles, reserved: openers.map((one) => one.bounds) };
}

const tool = (word, label, action) => button(word, action, { 'aria-label': label, title: label });

class Diagram {
  #model;
  #choose;
  #view;
  #drawing;
  #picture;
  #chosen = null;
  #followed = null;
  #counts = new Map();
  #taken = new Set();
  #entrances = new Map();
  #parts = svg('g');
  #badges = svg('g', { 'aria-hidden': true });
  #trail = make('div', { class: 'trail' });
  #percent = make('span', { class: 'muted' }, '100%');

  constructor(container, model, choose) {
    [this.#model, this.#choose] = [model, choose];
    const layer = svg('g', {}, this.#parts, this.#badges);
    const canvas = svg('svg', { role: 'group', 'aria-label': 'Elements', 'aria-description': KEYS }, layer);
    const frame = make('div', { class: 'canvas' }, canvas);
    this.#view = viewport(canvas, layer, (scale) => {
      text(this.#percent, `${Math.round(scale * 100)}%`);
      this.#drawBadges();
    });
    const tools = make(
      'div',
      { class: 'tools', 'data-repeats': '' },
      this.#trail,
      this.#percent,
      tool('−', 'Zoom out', () => this.#view.zoom(1 / ZOOM_STEP)),
      tool('+', 'Zoom in', () => this.#view.zoom(ZOOM_STEP)),
      tool('Fit', 'Fit the diagram', this.#view.fit),
    );
    // The elements are the tab stop, not their container.
    container.removeAttribute('tabindex');
    container.replaceChildren(tools, frame);
    canvas.addEventListener('click', ({ target }) => this.#activate(target));
    canvas.addEventListener('keydown', (event) => this.#onKey(event) && event.preventDefault());
    this.#open(model.drawings[0]);
  }

  #drawingWith(id) {
    return this.#model.drawings.find(({ shapes, edges }) => [...shapes, ...edges].some((part) => part.id === id));
  }

  #render() {
    this.#picture = picture(this.#drawing, this.#model, this.#entrances);
    this.#parts.replaceChildren(...this.#picture.all.map((one) => one.group));
    this.#picture.stops[0]?.group.setAttribute('tabindex', 0);
  }

  #open(drawing) {
    this.#drawing = drawing;
    this.#render();
    const { elements, drawings } = this.#model;
    const path = drawings.filter(
      (one) => one === drawings[0] || one === drawing || ancestors(elements, drawing.of).includes(one.of),
    );
    const title = (one) =>
      nameOf(
        elements.get(one === drawings[0] ? ancestors(elements, drawing.of).at(-2) : one.of) ?? { name: 'Process' },
      );
    const crumbs = path
      .slice(0, -1)
      .flatMap((one, index) => [button(title(one), () => this.#leaveTo(path[index + 1].of)), '›']);
    this.#trail.replaceChildren(
      ...(path.length > 1 ? [...crumbs, make('strong', { 'aria-current': 'location' }, title(drawing))] : []),
    );
    this.#view.show(extent(this.#picture.all.map((one) => one.bounds)));
    this.#paint();
  }

  /** Opens the drawing that has this collapsed sub-process, and focuses its button. */
  #leaveTo(id) {
    this.#open(this.#drawingWith(id));
    this.#focus(this.#picture.stops.find(({ group }) => group.dataset.opens === id));
  }

  #focus(stop, enlarges = false) {
    if (!stop) return;
    for (const { group } of this.#picture.stops) group.setAttribute('tabindex', group === stop.group ? 0 : -1);
    stop.group.focus({ preventScroll: true });
    this.#view.reveal(stop.bounds, enlarges);
  }

  #activate(target) {
    const { id, opens } = target.closest('[data-id], [data-opens]')?.dataset ?? {};
    const badge = target.closest('.badge');
    if (this.#entrances.has(opens)) this.#entrances.get(opens)();
    else if (opens) {
      this.#open(this.#model.drawings.find(({ of }) => of === opens));
      this.#focus(this.#picture.stops[0]);
    } else if (id || badge) {
      this.#chosen = badge?.parentNode.dataset.for ?? (this.#chosen === id ? null : id);
      this.#paint();
      this.#choose(this.#chosen, badge?.dataset.state);
    }
  }

  /** Returns whether the key has a meaning here. */
  #onKey({ key, target, shiftKey, ctrlKey, metaKey, altKey }) {
    if (ctrlKey || metaKey || altKey) return false;
    const { stops } = this.#picture;
    const [right, down] = ARROWS[key] ?? [];
    if (key in ARROWS && shiftKey) this.#view.pan(-right * PAN_STEP, -down * PAN_STEP);
    else if (key in ARROWS)
      this.#focus(stops.at((stops.findIndex(({ group }) => group === target) + right + down) % stops.length), true);
    else if (key === 'Enter' || key === ' ') this.#activate(target);
    else if (key === '+' || key === '=') this.#view.zoom(ZOOM_STEP);
    else if (key === '-') this.#view.zoom(1 / ZOOM_STEP);
    else if (key === '0') this.#view.fit();
    else if (key === 'Escape' && this.#drawing !== this.#model.drawings[0]) this.#leaveTo(this.#drawing.of);
    else return false;
    return true;
  }

  /** The brokers count an incident at the sub-processes around it too. */
  #countsOf({ id }) {
    return this.#counts.get(id) ?? {};
  }

  #paint() {
    for (const node of this.#picture.nodes) {
      const { id, group } = node;
      const counts = this.#countsOf(node);
      const summary = STATES.filter(([state]) => counts[state]).map(
        ([state]) => `${count(counts[state])} ${state === 'incidents' && counts[state] === 1 ? 'incident' : state}`,
      );
      text(group.firstChild, [described(this.#model.elements.get(id)), ...summary].join(', '));
      for (const [state] of STATES) group.classList.toggle(state, Boolean(counts[state]));
      group.setAttribute('aria-pressed', id === this.#chosen);
    }
    for (const { id, group } of this.#picture.flows) group.classList.toggle('taken', this.#taken.has(id));
    this.#drawBadges();
  }

  #drawBadges() {
    const { nodes, reserved, obstacles } = this.#picture;
    // Badges shrink less than the diagram, to stay readable in an overview.
    const scale = Math.min(Math.max(0.85 / this.#view.scale(), 1), 2.5);
    const marked = nodes.map((node) => ({ shape: node.bounds, counts: this.#countsOf(node) }));
    this.#badges.replaceChildren(...drawBadges(marked, scale, { area: this.#view.area(), reserved, obstacles }));
  }

  /** Marks elements with their instance counts by state, and highlights the flows taken. */
  mark(states, taken = []) {
    this.#counts = new Map(states.map((one) => [one.elementId, one]));
    this.#taken = new Set(taken);
    this.#paint();
  }

  /** Gives call activities a button that opens the called instance. `entrances` has their actions by id. */
  setEntrances(entrances) {
    const isSame = [...entrances.keys()].join() === [...this.#entrances.keys()].join();
    this.#entrances = entrances;
    if (isSame) return;
    this.#render();
    this.#paint();
  }

  /** Brings an element or flow into view, also if it is inside a collapsed sub-process. */
  reveal(id) {
    const drawing = this.#drawingWith(id);
    if (!drawing) return;
    if (drawing !== this.#drawing) this.#open(drawing);
    this.#view.reveal(this.#picture.all.find((one) => one.id === id).bounds, true);
  }

  /** Brings the innermost element with an incident or a token into view. It zooms only the first time. */
  follow() {
    const marked = (state) => this.#picture.nodes.findLast((node) => this.#countsOf(node)[state]);
    const node = marked('incidents') ?? marked('active');
    if (!node || node.id === this.#followed || this.#chosen) return;
    this.#view.reveal(node.bounds, this.#followed === null);
    this.#followed = node.id;
  }

  /** Reveals an element and shows it as selected, without reporting that. Null selects nothing. */
  select(id) {
    this.#chosen = id;
    this.reveal(id);
    this.#paint();
  }
}

/**
 * Renders a model into `container`. The user can select one element with the mouse, or with the
 * arrow keys and Enter. `choose` receives its id, or null when it is deselected, and the
 * state of the badge that was clicked, if any.
 */
export const draw = (container, model, choose) => new Diagram(container, model, choose);
