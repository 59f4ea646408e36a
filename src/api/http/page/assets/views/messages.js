// The view of published messages, with the reason why one reached nobody.

import { $, code, free, link, rows } from '../dom.js';
import { filterValue, timeRange, wireFilter } from '../ui/address.js';
import { descending } from '../client/api.js';
import { hasExplanations } from '../client/embedded.js';
import { heading } from '../ui/heading.js';
import { pager } from '../ui/pager.js';
import { withTenant } from '../ui/tenants.js';
import { when } from '../ui/times.js';

const WHICH = { missed: { reachedInstanceKey: { $exists: false } }, buffered: { isBuffered: true } };
export const NEWEST_FIRST = descending('publishDate', 'messageKey');

const pages = pager($('messages-pager'), 25);

const messageRow = (one) => ({
  key: one.messageKey,
  cells: [
    withTenant(one.messageName, one),
    code(one.correlationKey || null),
    when(one.publishDate),
    one.isBuffered ? when(one.expiryDate) : '–',
    one.reason
      ? { text: one.explanation, tone: one.reason === 'BUFFERED' ? 'idle' : 'warn', class: 'wrap' }
      : link(`#instances/${one.reachedInstanceKey}`, `Reached instance ${one.reachedInstanceKey}`),
    free(one.variables),
  ],
});

async function refresh(signal) {
  const explains = await hasExplanations(signal);
  [$('messages-list').hidden, $('messages-unknown').hidden] = [!explains, explains];
  if (!explains) return false;
  const wanted = filterValue('name').trim();
  const either = wanted && { $or: [{ messageName: wanted }, { correlationKey: wanted }] };
  const filter = { ...WHICH[filterValue('state')], ...either, publishDate: timeRange() };
  const items = await pages.search('published-messages', filter, NEWEST_FIRST, signal);
  rows($('messages-rows'), items.map(messageRow), 'No matching messages.');
  return true;
}

wireFilter($('messages-form'), pages.restart);

export function open() {
  heading('messages-h', 'Messages');
  pages.reset();
  return refresh;
}
