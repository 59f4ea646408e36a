// The recent events of this gateway.

import { $, free, num, rows, state, text } from './dom.js';
import { plural, span, time } from './format.js';
import { show } from './gateway.js';
import { onAddress } from './router.js';

/** @typedef {{ id: number, time: string, kind: string, summary: string }} Change */

const TONES = { leader_lost: 'bad', member_left: 'warn', actor_restarted: 'warn', actor_failed: 'bad' };

/** @type {{ events: Change[], dropped: number, now: number } | null} */
let latest = null;

/** @param {Change} event */
function row({ id, time: at, kind, summary }) {
  return {
    key: id,
    cells: [
      { text: time(at), title: at },
      num(`${span(Math.max(1000, Math.round((latest.now - Date.parse(at)) / 1000) * 1000))} ago`),
      state(TONES[kind] ?? 'idle', kind.replaceAll('_', ' ')),
      free(summary),
    ],
  };
}

function draw() {
  if (!latest) return;
  const wanted = $('events-filter').value.trim().toLowerCase();
  const matches = ({ kind, summary }) => `${kind.replaceAll('_', ' ')} ${summary}`.toLowerCase().includes(wanted);
  rows($('event-rows'), latest.events.filter(matches).map(row), 'no event matches');
  text($('events-note'), latest.dropped > 0 ? `It has dropped ${plural(latest.dropped, 'older event')}.` : '');
}

onAddress(draw);
// The ages follow the gateway's clock, which the browser's may differ from.
show(['/events', '/gateway'], 1, (events, { now }) => {
  latest = { ...events, now };
  draw();
});
