// The safe retry that the manual shows for TypeScript. test_retries.py runs it.
import { setTimeout } from 'node:timers/promises';
import { createCamundaClient, ProcessDefinitionId } from '@camunda8/orchestration-cluster-api';

const client = createCamundaClient();

async function startOrder(orderId: number) {
  const processDefinitionId = ProcessDefinitionId.assumeExists('order');
  const variables = { orderId, beegateIdempotencyKey: orderId };
  for (let attempt = 1; ; attempt++) {
    try {
      return await client.createProcessInstance({ processDefinitionId, variables });
    } catch (error) {
      if (attempt === 3) throw error;
      await setTimeout(1000);
    }
  }
}

console.log((await startOrder(4711)).processInstanceKey);
