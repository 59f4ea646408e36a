// The view of all evaluated decisions, including those outside a process.

import { $ } from './dom.js';
import { filterValue, timeRange, wireFilter } from './address.js';
import { search } from './api.js';
import { blocks } from './blocks.js';
import { decisionBlock } from './decision.js';
import { heading } from './heading.js';
import { reload } from './live.js';
import { pager } from './pager.js';

const pages = pager($('decisions-pager'), 20);

async function refresh(signal) {
  const filter = { state: filterValue('state') || undefined, evaluationDate: timeRange() };
  const found = await search(
    'decision-instances',
    { filter, sort: [{ field: 'evaluationDate', order: 'DESC' }], page: pages.wanted() },
    signal,
  );
  pages.got(found);
  blocks(
    $('decisions-list'),
    found.items.map((one) => decisionBlock(one, true)),
  );
  $('decisions-none').hidden = found.items.length > 0;
}

wireFilter($('decisions-form'), () => {
  pages.reset();
  reload();
});

export function open() {
  heading('decisions-h', 'Decisions');
  pages.reset();
  return refresh;
}
