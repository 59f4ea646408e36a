// The heading of the current view.

import { $, text } from '../dom.js';

/** Sets the heading with this id, and the title of the tab. */
export function heading(id, value) {
  text($(id), value);
  document.title = `${value} – beegate`;
}
