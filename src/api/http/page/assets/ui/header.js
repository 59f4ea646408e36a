// The parts of the header that depend on the gateway: the link to its admin page, incidents and the clock.

import { $, text } from '../dom.js';
import { HttpError, get } from '../client/api.js';
import { hasExplanations } from '../client/embedded.js';
import { countOpen } from '../client/incidents.js';
import { all } from './pager.js';

/** The statuses that say that this user, or this cluster, has no search for incidents. */
const REFUSALS = [400, 403, 404, 405, 501];
const LOOPBACK = /^(localhost|127(\.\d+){3}|\[::1\])$/;

let isRefused = false;

/** Shows the link if the browser runs on the gateway's machine, where the admin port can be reached. */
export async function linkToAdminPage() {
  // The gateway cannot tell a proxy on its machine from a browser there.
  if (!LOOPBACK.test(location.hostname)) return;
  const response = await fetch(new URL('../links.json', import.meta.url));
  const { admin } = response.ok ? await response.json() : { admin: null };
  if (!admin) return;
  Object.assign($('admin-page'), { href: admin, hidden: false });
  $('map-link').href = `${admin}#live-map`;
}

/**
 * Shows the number of open incidents on their tab. A failure only hides the number, because the
 * view reports its own errors.
 * @param {AbortSignal} signal
 */
export async function countIncidents(signal) {
  if (isRefused) return;
  const badge = $('incident-count');
  try {
    const page = await countOpen(signal);
    text(badge, all(page));
    badge.hidden = page.totalItems === 0;
  } catch (error) {
    isRefused = error instanceof HttpError && REFUSALS.includes(error.status);
    if (!signal.aborted) badge.hidden = true;
  }
}

/**
 * Says so if the embedded broker's clock is stopped. As above, a failure only hides that.
 * @param {AbortSignal} signal
 */
export async function showClock(signal) {
  const banner = $('stopped-clock');
  try {
    if (!(await hasExplanations(signal))) return;
    const { stoppedClock } = await get('clock/status', signal);
    text(banner, stoppedClock ?? '');
    banner.hidden = !stoppedClock;
  } catch {
    if (!signal.aborted) banner.hidden = true;
  }
}
