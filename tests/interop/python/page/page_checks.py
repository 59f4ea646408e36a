"""In-browser page checks: JavaScript function bodies that return violations, and the roles that
need an accessible name.
"""

# Roles in the accessibility tree that need an accessible name.
AXE = {
    "button", "link", "textbox", "searchbox", "combobox", "checkbox", "spinbutton", "meter",
    "table", "region", "form", "navigation", "heading",
}

# Numbers everything that Tab must reach, and returns how many there are.
FOCUSABLE = """
const all = [...document.querySelectorAll('a[href], button, input, select, [tabindex="0"]')]
  .filter((element) => element.checkVisibility({ visibilityProperty: true }) && !element.disabled && element.tabIndex >= 0);
all.forEach((element, index) => { element.dataset.stop = index; });
return all.length;
"""

STRUCTURE = """
const wrong = [];
const all = (selector) => [...document.querySelectorAll(selector)];
if (!document.documentElement.lang) wrong.push('no language');
if (all('h1').length !== 1) wrong.push('not one h1');
for (const name of ['header', 'nav', 'main', 'footer']) if (all(name).length !== 1) wrong.push(`not one ${name}`);
let level = 1;
for (const heading of all('h1, h2, h3, h4')) {
  const own = Number(heading.tagName[1]);
  if (own > level + 1) wrong.push(`h${own} after h${level}: ${heading.textContent}`);
  level = own;
}
for (const section of all('section')) if (!document.getElementById(section.getAttribute('aria-labelledby'))) wrong.push(`section ${section.id}`);
for (const table of all('table')) {
  if (!table.caption?.textContent.trim()) wrong.push('a table without a caption');
  const name = table.caption?.textContent;
  for (const cell of table.querySelectorAll('th')) {
    if (!['row', 'col'].includes(cell.scope)) wrong.push(`${name}: a header without scope`);
    if (!cell.textContent.trim()) wrong.push(`${name}: an empty header`);
  }
  const columns = table.tHead.rows[0].cells.length;
  for (const row of table.tBodies[0].rows) {
    if (row.className !== 'empty' && row.cells.length !== columns) wrong.push(`${name}: ${row.cells.length} of ${columns} cells`);
    if (row.className !== 'empty' && row.cells[0].tagName !== 'TH') wrong.push(`${name}: a row without header`);
  }
}
const ids = all('[id]').map((element) => element.id);
for (const id of ids) if (ids.indexOf(id) !== ids.lastIndexOf(id)) wrong.push(`two ${id}`);
for (const control of all('input, select')) if (control.labels.length === 0 && !control.ariaLabel) wrong.push(`no label: ${control.id}`);
for (const live of all('[role=status], [role=alert], [aria-live]')) if (live.closest('table')) wrong.push('a table that speaks');
return wrong;
"""

# Finds text (WCAG 1.4.3) and control borders (1.4.11) with too little contrast. The argument is the
# minimum number of texts to expect.
CONTRAST = """
const wrong = [];
const canvas = document.createElement('canvas').getContext('2d', { willReadFrequently: true });
function parse(color) {
  canvas.clearRect(0, 0, 1, 1);
  canvas.fillStyle = color;
  canvas.fillRect(0, 0, 1, 1);
  return [...canvas.getImageData(0, 0, 1, 1).data];
}
function ground(element) {
  for (let at = element; at; at = at.parentElement) {
    const color = parse(getComputedStyle(at).backgroundColor);
    if (color[3] === 255) return color;
    if (color[3] > 0) wrong.push(`half transparent: ${at.outerHTML.slice(0, 80)}`);
  }
  return [255, 255, 255, 255];
}
function light([r, g, b]) {
  const [x, y, z] = [r, g, b].map((v) => (v /= 255) <= 0.04045 ? v / 12.92 : ((v + 0.055) / 1.055) ** 2.4);
  return 0.2126 * x + 0.7152 * y + 0.0722 * z;
}
function ratio(a, b) {
  const [high, low] = [light(a), light(b)].sort((x, y) => y - x);
  return (high + 0.05) / (low + 0.05);
}
let seen = 0;
for (const element of document.querySelectorAll('body *')) {
  if (!element.checkVisibility({ visibilityProperty: true })) continue;
  const style = getComputedStyle(element);
  const speaks = [...element.childNodes].some((node) => node.nodeType === Node.TEXT_NODE && node.data.trim());
  const control = element.matches('input:not([type=checkbox]), select, button');
  const behind = ground(element);
  if (speaks || control) {
    seen += 1;
    const size = parseFloat(style.fontSize);
    const large = size >= 24 || (size >= 18.66 && Number(style.fontWeight) >= 700);
    const found = ratio(parse(style.color), behind);
    if (found < (large ? 3 : 4.5)) wrong.push(`${found.toFixed(2)}: ${element.outerHTML.slice(0, 120)}`);
  }
  if (control && parseFloat(style.borderTopWidth) > 0) {
    const found = ratio(parse(style.borderTopColor), ground(element.parentElement));
    if (found < 3) wrong.push(`border ${found.toFixed(2)}: ${element.outerHTML.slice(0, 120)}`);
  }
}
if (seen < (arguments[0] ?? 100)) wrong.push(`only ${seen} texts`);
return wrong;
"""

# Finds elements that make the document scroll horizontally, and controls that are clipped outside a
# scrolling region.
OVERFLOW = """
const wrong = [];
const width = document.documentElement.clientWidth;
if (document.documentElement.scrollWidth > width) wrong.push(`the document has ${document.documentElement.scrollWidth} px`);
for (const element of document.querySelectorAll('button, input, select, h1, h2, p, dd')) {
  if (element.closest('.scroll, nav') || !element.checkVisibility()) continue;
  const box = element.getBoundingClientRect();
  if (box.right > width + 0.5 || box.left < -0.5) wrong.push(`${element.tagName} ${element.id} ends at ${box.right}`);
}
return wrong;
"""
