// Deployment of files that are selected or dropped on the page.

import { $ } from '../dom.js';
import { send } from '../client/api.js';
import { reload } from '../ui/live.js';
import { notice } from '../ui/notice.js';

const PARTS = [
  ['processDefinition', 'processDefinitionId', 'processDefinitionVersion'],
  ['decisionDefinition', 'decisionDefinitionId', 'version'],
  ['form', 'formId', 'version'],
];

async function deploy(files) {
  if (files.length === 0) return;
  const body = new FormData();
  for (const file of files) body.append('resources', file, file.name);
  try {
    const { deployments } = await send('POST', 'deployments', body);
    const names = deployments.flatMap((one) =>
      PARTS.filter(([part]) => one[part]).map(
        ([part, id, version]) => `${one[part][id]} (version ${one[part][version]})`,
      ),
    );
    const process = deployments.find((one) => one.processDefinition)?.processDefinition;
    notice(
      'good',
      `Deployed: ${names.join(', ') || [...files].map((file) => file.name).join(', ')}`,
      process && `#processes/${process.processDefinitionKey}`,
      'Open the process',
    );
  } catch (error) {
    notice('bad', `Not deployed: ${error.message}`);
  }
  reload();
}

export function wireDeploy() {
  const input = $('files');
  $('deploy').addEventListener('click', () => input.click());
  input.addEventListener('change', async () => {
    await deploy(input.files);
    // So that the same file can be chosen again after a change.
    input.value = '';
  });
  const brings = (event) => event.dataTransfer?.types.includes('Files');
  const over = (is) => (event) => {
    if (!brings(event)) return;
    event.preventDefault();
    $('drop').hidden = !is;
  };
  document.addEventListener('dragover', over(true));
  document.addEventListener('dragleave', (event) => {
    if (!event.relatedTarget) over(false)(event);
  });
  document.addEventListener('drop', (event) => {
    over(false)(event);
    if (brings(event)) deploy([...event.dataTransfer.files]);
  });
}
