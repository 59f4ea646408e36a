// Runs in the browser. Draws a model with bpmn-js or with the page's modules, and describes what is
// on the screen in the same terms: for each element its outline, colours, icons and label.

/** The page's names for the paths of bpmn-js, by the start of theirs. The first match counts. */
const ICON_NAMES = Object.entries({
  EVENT_MESSAGE: 'message',
  EVENT_TIMER: 'timer',
  EVENT_ERROR: 'error',
  EVENT_ESCALATION: 'escalation',
  EVENT_SIGNAL: 'signal',
  EVENT_LINK: 'link',
  EVENT_COMPENSATION: 'compensate',
  EVENT_CONDITIONAL: 'conditional',
  EVENT_CANCEL: 'cancel',
  EVENT_MULTIPLE: 'multiple',
  EVENT_PARALLEL: 'parallelMultiple',
  TASK_TYPE_USER: 'userTask',
  TASK_TYPE_SERVICE: 'serviceTask',
  TASK_TYPE_SCRIPT: 'scriptTask',
  TASK_TYPE_BUSINESS: 'businessRuleTask',
  TASK_TYPE_MANUAL: 'manualTask',
  TASK_TYPE_SEND: 'message',
  TASK_TYPE_INSTANTIATING: 'message',
  MESSAGE_FLOW_MARKER: 'message',
  GATEWAY_EXCLUSIVE: 'exclusiveGateway',
  GATEWAY_PARALLEL: 'parallelGateway',
  GATEWAY_COMPLEX: 'complexGateway',
  GATEWAY_EVENT: 'eventBasedGateway',
  MARKER_SUB_PROCESS: 'closed',
  MARKER_PARALLEL: 'parallel',
  MARKER_SEQUENTIAL: 'sequential',
  MARKER_LOOP: 'loop',
  MARKER_ADHOC: 'adHoc',
  MARKER_COMPENSATION: 'compensate',
  DATA_OBJECT_COLLECTION: 'parallel',
});
/** Icons whose meaning depends on whether they are filled. */
const FILLABLE = [
  'message',
  'error',
  'escalation',
  'signal',
  'link',
  'compensate',
  'cancel',
  'multiple',
  'terminate',
  'arrow',
  'hollowArrow',
];

const style = (element) => getComputedStyle(element);
const lettersOf = (elements) =>
  [...elements]
    .map((one) => one.textContent)
    .join('')
    .replace(/[\s\u00ad]/g, '');
const iconFact = (name, icon, outline) =>
  FILLABLE.includes(name) && style(icon).fill === style(outline).stroke ? `filled ${name}` : name;

/** Converts a box on the screen to the model's coordinates, which are those of `layer`. */
function inModel(layer, { left, top, width, height }) {
  const { a: scale, e: x, f: y } = layer.getScreenCTM();
  return [(left - x) / scale, (top - y) / scale, width / scale, height / scale];
}

function outlineFacts(outline, group) {
  const { x, y, width, height } = outline.getBBox();
  const { e, f } = group.transform.baseVal.consolidate()?.matrix ?? { e: 0, f: 0 };
  const { fill, stroke, strokeWidth, strokeDasharray } = style(outline);
  return { outline: outline.localName, box: [x + e, y + f, width, height], fill, stroke, strokeWidth, strokeDasharray };
}

/** Names the mark at the end of a flow by its geometry. */
function markName(mark, outline) {
  if (mark.localName === 'circle') return 'circle';
  const d = mark.getAttribute('d');
  const corners = d.match(/[ml]/gi).length;
  if (!/z/i.test(d)) return corners === 2 ? 'default' : 'openArrow';
  if (style(mark).fill === style(outline).stroke) return 'filled arrow';
  return mark.parentElement.id === /#([^")]+)/.exec(style(outline).markerStart)?.[1] ? 'conditional' : 'hollowArrow';
}

function referenceIcons(visual, outline, pathNames) {
  const icons = [...visual.querySelectorAll(':scope > path')].flatMap((path) => {
    const name = ICON_NAMES.find(([start]) => pathNames.get(path.getAttribute('d'))?.startsWith(start))?.[1];
    return name ? [iconFact(name, path, outline)] : [];
  });
  for (const circle of visual.querySelectorAll(':scope > circle:not(:first-child)')) {
    if (style(circle).strokeWidth === '4px') icons.push(iconFact('terminate', circle, outline));
    if (style(circle).strokeWidth === '2.5px') icons.push('inclusiveGateway');
  }
  for (const marker of [style(outline).markerStart, style(outline).markerEnd]) {
    const id = /#([^")]+)/.exec(marker)?.[1];
    if (id) icons.push(markName(document.getElementById(id).firstChild, outline));
  }
  return icons;
}

function referenceFacts(element, registry, pathNames) {
  const visualOf = (one) => registry.getGraphics(one).querySelector('.djs-visual');
  const visual = visualOf(element);
  const outline = visual.querySelector(
    element.type === 'bpmn:TextAnnotation' ? ':scope > path' : ':scope > :not(defs)',
  );
  const texts = [...(element.label ? visualOf(element.label).children : []), ...visual.querySelectorAll('text')];
  // Modeler shows the icon of a template in place of the element's own. bpmn-js alone ignores it.
  const template = Object.entries(element.businessObject.$attrs).find(
    ([name, value]) => name.endsWith(':modelerTemplateIcon') && value.startsWith('data:'),
  )?.[1];
  const isReplaced = (icon) => template && !/closed|parallel|sequential|loop|adHoc|^compensate/.test(icon);
  return {
    ...outlineFacts(outline, registry.getGraphics(element)),
    icons: [...new Set(referenceIcons(visual, outline, pathNames))].filter((icon) => !isReplaced(icon)).sort(),
    template: template ?? null,
    isDouble: [...visual.children].some(
      (one) =>
        one !== outline &&
        one.localName === outline.localName &&
        Math.abs(outline.getBBox().width - one.getBBox().width - 6) < 0.1,
    ),
    label: lettersOf(texts),
    labelColour: lettersOf(texts) ? style(texts[0]).fill : null,
    labelAt: element.label && lettersOf(texts) ? [element.label.x + element.label.width / 2, element.label.y] : null,
  };
}

window.referenceDiagram = async (xml) => {
  // bpmn-js reads some of these, but no broker deploys them.
  if (new DOMParser().parseFromString(xml, 'text/xml').querySelector('parsererror')) return 'it is not well-formed XML';
  const viewer = new window.BpmnJS({ container: document.body, height: 600 });
  try {
    const pathNames = new Map();
    const paths = viewer.get('pathMap');
    const scaled = paths.getScaledPath.bind(paths);
    paths.getScaledPath = (name, options) => {
      pathNames.set(scaled(name, options), name);
      return scaled(name, options);
    };
    await viewer.importXML(xml);
    const [canvas, registry] = [viewer.get('canvas'), viewer.get('elementRegistry')];
    const facts = {};
    for (const element of registry.filter((one) => one.parent && one.type !== 'label')) {
      const root = canvas.findRoot(element);
      canvas.setRootElement(root);
      facts[element.id] = {
        ...referenceFacts(element, registry, pathNames),
        inside: root.id.endsWith('_plane') ? root.businessObject.id : null,
      };
    }
    return facts;
  } catch (error) {
    return `bpmn-js cannot draw it: ${error.message}`;
  } finally {
    viewer.destroy();
  }
};

function ownFacts(group, container) {
  const outline = group.querySelector('.shape');
  const external = container.querySelector(`[data-label="${CSS.escape(group.dataset.element)}"] span`);
  const texts = [...(external ? [external] : []), ...group.querySelectorAll('span')];
  const icons = [...group.querySelectorAll('[data-icon]')].filter(
    (icon) => icon.getTotalLength() > 0 && icon.dataset.icon !== 'dataArrow',
  );
  const at = external && inModel(group.parentElement, external.getBoundingClientRect());
  return {
    ...outlineFacts(outline, group),
    icons: [
      ...new Set(
        icons.map((icon) => iconFact(icon.dataset.icon.replace(/sendTask|receiveTask/, 'message'), icon, outline)),
      ),
    ].sort(),
    template: group.querySelector('image')?.getAttribute('href') ?? null,
    isDouble: group.querySelector('circle.inner, rect.inner') !== null,
    label: lettersOf(texts),
    labelColour: lettersOf(texts) ? style(texts[0]).color : null,
    labelAt: at && lettersOf(texts) ? [at[0] + at[2] / 2, at[1]] : null,
  };
}

/** Parses XML in the only way that the page's policy allows. */
window.parseXml = (xml) =>
  new Promise((resolve) => {
    const request = new XMLHttpRequest();
    request.open('GET', URL.createObjectURL(new Blob([`\ufeff${xml}`], { type: 'text/xml' })));
    request.onload = () => resolve(request.responseXML);
    request.send();
  });

window.ownDiagram = async (xml) => {
  const [{ readModel }, { draw }, parsed] = await Promise.all([
    import('/page/model/bpmn.js'),
    import('/page/diagram/diagram.js'),
    window.parseXml(xml),
  ]);
  const container = Object.assign(document.createElement('div'), { className: 'diagram' });
  document.body.replaceChildren(container);
  const facts = {};
  for (const process of parsed.getElementsByTagNameNS('*', 'process')) {
    const model = readModel(parsed, process.getAttribute('id'));
    const diagram = draw(container, model, () => {});
    for (const drawing of model.drawings.filter(({ shapes }) => shapes.length > 0)) {
      diagram.reveal(drawing.shapes[0].id);
      for (const group of container.querySelectorAll('[data-element]')) {
        facts[group.dataset.element] ??= {
          ...ownFacts(group, container),
          inside: drawing === model.drawings[0] ? null : drawing.of,
        };
      }
    }
  }
  return facts;
};

/** Gives every element badges, and returns what is covered by one or lies outside the fitted view. */
window.hiddenBadges = async (xml) => {
  const [{ readModel }, { draw }, parsed] = await Promise.all([
    import('/page/model/bpmn.js'),
    import('/page/diagram/diagram.js'),
    window.parseXml(xml),
  ]);
  const container = Object.assign(document.createElement('div'), { className: 'diagram' });
  document.body.replaceChildren(container);
  const model = readModel(parsed, parsed.getElementsByTagNameNS('*', 'process')[0]?.getAttribute('id'));
  draw(container, model, () => {}).mark(
    [...model.elements.keys()].map((elementId) => ({ elementId, active: 1, completed: 12 })),
  );
  const view = container.querySelector('svg').getBoundingClientRect();
  const rows = [...container.querySelectorAll('.badges')].map((row) => [row.dataset.for, row.getBoundingClientRect()]);
  const overlap = (a, b) =>
    a.left + 0.5 < b.right && b.left + 0.5 < a.right && a.top + 0.5 < b.bottom && b.top + 0.5 < a.bottom;
  const isOutside = (box) =>
    box.left < view.left || box.right > view.right || box.top < view.top || box.bottom > view.bottom;
  const parts = [...container.querySelectorAll('[data-element] > .shape')].map((one) => [
    one.parentElement.dataset.element,
    one.getBoundingClientRect(),
  ]);
  return [
    ...[...rows, ...parts].filter(([, box]) => isOutside(box)).map(([id]) => `${id} is out of view`),
    ...rows
      .filter(([id, box]) => rows.some(([other, its]) => other !== id && overlap(box, its)))
      .map(([id]) => `the badge of ${id} is covered`),
  ];
};
