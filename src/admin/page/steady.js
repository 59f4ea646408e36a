// Keeps a table's rows in their order while the operator is aiming at one of them.

import { rows } from './dom.js';

/** Like `rows`, but with the pointer or the keyboard's focus in the table, new rows go to its end. */
export function steadyRows(body, wanted, empty) {
  if (!body.matches(':hover, :has(:focus-visible)')) return rows(body, wanted, empty);
  const places = new Map([...body.children].map((row, index) => [row.dataset.key, index]));
  const place = ({ key }) => places.get(String(key)) ?? places.size;
  const inPlace = wanted.toSorted((a, b) => place(a) - place(b));
  rows(body, inPlace, empty);
}
