'use strict';

/** The gRPC implementation of the operations that both modes share. Keys are always strings. */
class Grpc {
  constructor(clients) {
    this.client = clients.getZeebeGrpcApiClient();
    this.name = 'gRPC';
    /** The status codes of rejections. */
    this.codes = { invalid: 3, notFound: 5, exists: 6, state: 9 };
  }

  refusal(error) {
    return { code: error.code, text: error.details };
  }

  async topology() {
    return this.client.topology();
  }

  async deploy(files) {
    const content = files.map(({ name, content }) => ({ name, content: Buffer.from(content) }));
    // The library has a property for each kind of resource, but sends them all the same way.
    const named = content.map(({ name, content }) => ({ name, process: content }));
    const answer = await this.client.deployResources(named);
    const all = (kind) => answer.deployments.map((each) => each[kind]).filter(Boolean);
    return {
      key: answer.key,
      processes: all('process').map((each) => ({
        id: each.bpmnProcessId,
        version: each.version,
        key: each.processDefinitionKey,
        resource: each.resourceName,
        tenant: each.tenantId,
      })),
      decisions: all('decision').map((each) => each.dmnDecisionId),
      requirements: all('decisionRequirements').length,
      forms: all('form').map((each) => each.formId),
    };
  }

  delete(key) {
    return this.client.deleteResource({ resourceKey: key });
  }

  async create({ process, version, variables = {}, start, tenant }) {
    const answer = await this.client.createProcessInstance({
      bpmnProcessId: process,
      version,
      variables,
      startInstructions: start && [{ elementId: start }],
      tenantId: tenant,
    });
    return {
      process: answer.bpmnProcessId,
      version: answer.version,
      definition: answer.processDefinitionKey,
      instance: answer.processInstanceKey,
      tenant: answer.tenantId,
    };
  }

  async result({ process, variables, fetch }) {
    const answer = await this.client.createProcessInstanceWithResult({
      bpmnProcessId: process,
      variables,
      fetchVariables: fetch,
      requestTimeout: 20_000,
    });
    return answer.variables;
  }

  cancel(instance) {
    return this.client.cancelProcessInstance(instance);
  }

  set(key, variables, local) {
    return this.client.setVariables({ elementInstanceKey: key, variables, local });
  }

  modify(instance, element, variables, terminate) {
    return this.client.modifyProcessInstance({
      processInstanceKey: instance,
      activateInstructions: [
        {
          elementId: element,
          ancestorElementInstanceKey: '-1',
          variableInstructions: [{ variables, scopeId: '' }],
        },
      ],
      terminateInstructions: terminate ? [{ elementInstanceKey: terminate }] : [],
    });
  }

  migrate(instance, target, element) {
    return this.client.migrateProcessInstance({
      processInstanceKey: instance,
      migrationPlan: {
        targetProcessDefinitionKey: target,
        mappingInstructions: [{ sourceElementId: element, targetElementId: element }],
      },
    });
  }

  async evaluate({ id, key, variables }) {
    const which = id === undefined ? { decisionKey: key } : { decisionId: id };
    const answer = await this.client.evaluateDecision({ ...which, variables });
    const [evaluated] = answer.evaluatedDecisions;
    return {
      key: answer.decisionKey,
      id: answer.decisionId,
      output: answer.decisionOutput,
      rules: evaluated.matchedRules.map((rule) => rule.ruleId),
    };
  }

  async publish({ name, correlationKey, timeToLive = 0, messageId, variables = {}, tenantId }) {
    const message = { name, correlationKey, timeToLive, messageId, variables, tenantId };
    return (await this.client.publishMessage(message)).key;
  }

  async signal(name, variables) {
    return (await this.client.broadcastSignal({ signalName: name, variables })).key;
  }

  async activate({ type, max = 1, timeout, requestTimeout, fetch }) {
    const jobs = await this.client.activateJobs({
      type,
      worker: 'Fräulein Smilla',
      timeout,
      maxJobsToActivate: max,
      requestTimeout,
      fetchVariable: fetch,
    });
    return jobs.map((job) => ({ ...job, process: job.bpmnProcessId }));
  }

  complete(key, variables = {}) {
    return this.client.completeJob({ jobKey: key, variables });
  }

  fail(key, { retries, message = '', backoff = 0, variables }) {
    return this.client.failJob({
      jobKey: key,
      retries,
      errorMessage: message,
      retryBackOff: backoff,
      variables,
    });
  }

  throw(key, { code, message, variables }) {
    return this.client.throwError({ jobKey: key, errorCode: code, errorMessage: message, variables });
  }

  retries(key, retries) {
    return this.client.updateJobRetries({ jobKey: key, retries });
  }

  timeout(key, timeout) {
    return this.client.updateJobTimeout({ jobKey: key, timeout });
  }

  resolve(key) {
    return this.client.resolveIncident({ incidentKey: key });
  }

  /** A worker that polls; `handle` gets the key and the variables of a job. */
  worker(type, timeout, handle) {
    return this.client.createWorker({
      taskType: type,
      maxJobsToActivate: 16,
      timeout,
      pollInterval: 50,
      longPoll: 2_000,
      loglevel: 'NONE',
      taskHandler: (job) => handle(job.key, job.variables, () => job.complete({ done: true })),
    });
  }

  /** A worker with a stream. */
  stream(type, timeout, handle) {
    return this.client.streamJobs({
      type,
      worker: 'stream',
      timeout,
      tenantIds: ['<default>'],
      fetchVariables: ['n'],
      // It also polls, for jobs created before the stream opened.
      pollInterval: 500,
      pollMaxJobsToActivate: 16,
      taskHandler: (job) => handle(job.key, job.variables, () => job.complete({ done: true })),
    });
  }

  close() {
    return this.client.close();
  }
}

module.exports = { Grpc };
