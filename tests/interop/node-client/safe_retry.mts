// The safe retry that the manual shows for TypeScript. test_retries.py runs it.
import { setTimeout } from 'node:timers/promises';
import { createCamundaClient, ProcessDefinitionId } from '@camunda8/orchestration-cluster-api';

const client = createCamundaClient();

async function startOrder(orderId: number) {
  const processDefinitionId = ProcessDefinitionId.assumeExists('order');
  const variables = { orderId, beegateIdempotencyKey: orderId };
  for (let attempt = 1; ; attempt++) {
    try {
      const instance = await client.createProcessInstance({ processDefinitionId, variables });
      return markStarted(orderId, instance.processInstanceKey);
    } catch (error) {
      if ((error as { title?: string }).title === 'OUTCOME_UNKNOWN') return markForReview(orderId);
      if (attempt === 3) throw error;
      await setTimeout(1000);
    }
  }
}

function markStarted(orderId: number, instanceKey: string) {
  console.log(`${orderId} started as ${instanceKey}`);
}

function markForReview(orderId: number) {
  console.log(`${orderId} needs a review`);
}

await startOrder(4711);
