// Fitting, zooming and panning of a diagram, by mouse, touch and keyboard.

const SCALE_MAX = 4;
/** Below this scale, labels cannot be read. */
const SCALE_READABLE = 0.7;
const SCALE_ENLARGED = 0.85;
/** The free pixels around a fitted diagram, which leave room for badges. */
const MARGIN = 24;
/** A pointer that moves further than this, in pixels, pans instead of clicking. */
const CLICK_DISTANCE = 4;

const clamp = (value, low, high) => Math.min(Math.max(value, low), high);

/** Controls which part of `layer` its `svg` element shows. `onZoom` receives each new scale. */
export function viewport(canvas, layer, onZoom) {
  let bounds = { x: 0, y: 0, width: 1, height: 1 };
  let view = { x: 0, y: 0, scale: 1 };
  let isFitted = true;
  /** The box that stays in view when the canvas is resized, until the user moves the view. */
  let focused = null;
  const size = () => canvas.getBoundingClientRect();
  const fittingScale = () =>
    clamp(Math.min((size().width - 2 * MARGIN) / bounds.width, (size().height - 2 * MARGIN) / bounds.height), 0.01, 1);

  /** Keeps the centre of the view within the diagram, so that it cannot get lost. */
  function set(x, y, scale, fitted = false) {
    const { width, height } = size();
    const within = (offset, side, start, length) =>
      clamp(offset, side / 2 - (start + length) * scale, side / 2 - start * scale);
    const isZoomed = scale !== view.scale;
    view = { x: within(x, width, bounds.x, bounds.width), y: within(y, height, bounds.y, bounds.height), scale };
    isFitted = fitted;
    focused = null;
    layer.setAttribute('transform', `translate(${view.x} ${view.y}) scale(${scale})`);
    canvas.classList.toggle('fitted', fitted);
    if (isZoomed) onZoom(scale);
  }

  function centre(box, scale, fitted) {
    set(
      size().width / 2 - (box.x + box.width / 2) * scale,
      size().height / 2 - (box.y + box.height / 2) * scale,
      scale,
      fitted,
    );
  }

  /**
   * Centres a box, as far as that leaves no side of the canvas empty.
   * @type {(box: typeof bounds, scale: number) => void}
   */
  function focus(box, scale) {
    const middle = (start, length) => {
      const reach = Math.min((size()[length] / 2 - 2 * MARGIN) / scale, bounds[length] / 2);
      // Of a box that is too large, the corner with its name matters.
      const wanted = box[start] + Math.min(box[length] / 2, reach);
      return clamp(wanted, bounds[start] + reach, bounds[start] + bounds[length] - reach);
    };
    centre({ x: middle('x', 'width'), y: middle('y', 'height'), width: 0, height: 0 }, scale);
    focused = box;
  }

  const fit = () => centre(bounds, fittingScale(), true);
  const pan = (right, down) => set(view.x + right, view.y + down, view.scale);

  /** Zooms around a point of the canvas. */
  function zoom(factor, x = size().width / 2, y = size().height / 2) {
    const scale = clamp(view.scale * factor, fittingScale() / 2, SCALE_MAX);
    set(x - ((x - view.x) * scale) / view.scale, y - ((y - view.y) * scale) / view.scale, scale);
  }

  listen(canvas, pan, (factor, clientX, clientY) => zoom(factor, clientX - size().left, clientY - size().top));
  new ResizeObserver(() => (focused ? focus(focused, view.scale) : isFitted && fit())).observe(canvas);

  return {
    fit,
    pan,
    zoom,
    scale: () => view.scale,
    /** The diagram with its margin, in its own coordinates. */
    area() {
      const margin = MARGIN / view.scale;
      return {
        x: bounds.x - margin,
        y: bounds.y - margin,
        width: bounds.width + 2 * margin,
        height: bounds.height + 2 * margin,
      };
    },
    /** Fits another diagram. The canvas takes its proportions, within the limits of its style. */
    show(next) {
      bounds = next;
      const frame = canvas.parentElement;
      frame.style.setProperty('--height', `${bounds.height + 2 * MARGIN}px`);
      frame.style.setProperty('--ratio', bounds.height / bounds.width);
      fit();
    },
    /** Pans to a box unless it is in view. With `enlarges`, also zooms in if it is too small to read. */
    reveal(box, enlarges) {
      if (enlarges && view.scale < SCALE_READABLE) focus(box, SCALE_ENLARGED);
      const [left, top] = [view.x + box.x * view.scale, view.y + box.y * view.scale];
      if (
        left < 0 ||
        top < 0 ||
        left + box.width * view.scale > size().width ||
        top + box.height * view.scale > size().height
      )
        focus(box, view.scale);
    },
  };
}

/** Dragging pans. Pinching zooms, and so does the wheel with Ctrl: the wheel alone scrolls the page. */
function listen(canvas, pan, zoomAt) {
  const pointers = new Map();
  let moved = 0;
  canvas.addEventListener(
    'wheel',
    (event) => {
      if (!event.ctrlKey && !event.metaKey) return;
      event.preventDefault();
      zoomAt(Math.exp(-clamp(event.deltaY, -25, 25) / 100), event.clientX, event.clientY);
    },
    { passive: false },
  );
  canvas.addEventListener('pointerdown', (event) => {
    if (event.button !== 0) return;
    if (event.isPrimary) pointers.clear();
    pointers.set(event.pointerId, event);
    moved = 0;
  });
  canvas.addEventListener('pointermove', (event) => {
    const before = pointers.get(event.pointerId);
    if (!before || event.buttons === 0) return;
    const [right, down] = [event.clientX - before.clientX, event.clientY - before.clientY];
    if (moved === 0 && Math.hypot(right, down) <= CLICK_DISTANCE) return;
    moved += 1;
    canvas.setPointerCapture(event.pointerId);
    pointers.set(event.pointerId, event);
    const other = [...pointers.values()].find((one) => one !== event);
    const apart = (one) => Math.hypot(one.clientX - other.clientX, one.clientY - other.clientY) || 1;
    if (other) zoomAt(apart(event) / apart(before), other.clientX, other.clientY);
    else pan(right, down);
  });
  for (const name of ['pointerup', 'pointercancel'])
    canvas.addEventListener(name, (event) => pointers.delete(event.pointerId));
  canvas.addEventListener('click', (event) => {
    if (moved > 0) event.stopImmediatePropagation();
    moved = 0;
  });
}
