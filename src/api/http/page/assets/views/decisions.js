// The view of the deployed decisions and of all evaluations, including those outside a process.

import { $, buttons, code, free, num, rows } from '../dom.js';
import { filterValue, timeRange, wireFilter } from '../ui/address.js';
import { descending, searchAll } from '../client/api.js';
import { blocks } from '../ui/blocks.js';
import { decisionBlock } from '../instance/decision.js';
import { heading } from '../ui/heading.js';
import { buttonAction } from '../ui/act.js';
import { pager } from '../ui/pager.js';
import { withTenant } from '../ui/tenants.js';
import { tryDecision } from '../actions/try-decision.js';

const pages = pager($('decisions-pager'), 20);
const deployed = pager($('deployed-pager'), 10);

async function drawDeployed(signal) {
  // Not every cluster can filter for the latest versions.
  const items = await searchAll('decision-definitions', {}, 'decisionDefinitionKey', signal);
  const nameOf = (one) => one.name || one.decisionDefinitionId;
  const latest = [...Map.groupBy(items, (one) => `${one.tenantId} ${one.decisionDefinitionId}`).values()]
    .map(([newest]) => newest)
    .sort((a, b) => nameOf(a).localeCompare(nameOf(b)));
  rows(
    $('deployed-rows'),
    deployed.slice(latest).map((one) => ({
      key: one.decisionDefinitionKey,
      cells: [
        free(withTenant(nameOf(one), one)),
        code(one.decisionDefinitionId),
        num(one.version),
        free(one.decisionRequirementsName || one.decisionRequirementsId),
        buttons(['Try…', buttonAction(() => tryDecision(one))]),
      ],
    })),
    'No decision is deployed. Drop a DMN file on this page, or choose Deploy files.',
  );
}

async function drawEvaluations(signal) {
  const filter = { state: filterValue('state') || undefined, evaluationDate: timeRange() };
  const items = await pages.search('decision-instances', filter, descending('evaluationDate'), signal);
  blocks(
    $('decisions-list'),
    items.map((one) => decisionBlock(one, true)),
  );
  $('decisions-none').hidden = items.length > 0;
}

wireFilter($('decisions-form'), pages.restart);

export function open() {
  heading('decisions-h', 'Decisions');
  pages.reset();
  deployed.reset();
  return (signal) => Promise.all([drawDeployed(signal), drawEvaluations(signal)]);
}
