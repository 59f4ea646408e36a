'use strict';

/** The REST implementation of the operations that both modes share. */
class Rest {
  constructor(clients) {
    this.client = clients.getCamundaRestClient();
    this.name = 'REST';
    this.codes = { invalid: 400, notFound: 404, exists: 409, state: 409 };
  }

  refusal(error) {
    return { code: error.status, text: error.detail ?? error.title ?? '' };
  }

  async topology() {
    return this.client.getTopology();
  }

  async deploy(files) {
    const answer = await this.client.deployResources(files);
    return {
      key: answer.deploymentKey,
      processes: answer.processes.map((each) => ({
        id: each.processDefinitionId,
        version: each.processDefinitionVersion,
        key: each.processDefinitionKey,
        resource: each.resourceName,
        tenant: each.tenantId,
      })),
      decisions: answer.decisions.map((each) => each.decisionDefinitionId),
      requirements: answer.decisionRequirements.length,
      forms: answer.forms.map((each) => each.formId),
    };
  }

  delete(key) {
    return this.client.deleteResource({ resourceKey: key });
  }

  async create({ process, version, variables = {}, start, tenant, ...more }) {
    const answer = await this.client.createProcessInstance({
      processDefinitionId: process,
      processDefinitionVersion: version,
      variables,
      startInstructions: start && [{ elementId: start }],
      tenantId: tenant,
      ...more,
    });
    return {
      process: answer.processDefinitionId,
      version: answer.processDefinitionVersion,
      definition: answer.processDefinitionKey,
      instance: answer.processInstanceKey,
      tenant: answer.tenantId,
    };
  }

  async result({ process, variables, fetch }) {
    const answer = await this.client.createProcessInstanceWithResult({
      processDefinitionId: process,
      variables,
      fetchVariables: fetch,
      requestTimeout: 20_000,
    });
    return answer.variables;
  }

  cancel(instance) {
    return this.client.cancelProcessInstance({ processInstanceKey: instance });
  }

  set(key, variables, local) {
    return this.client.updateElementInstanceVariables({ elementInstanceKey: key, variables, local });
  }

  modify(instance, element, variables, terminate) {
    return this.client.modifyProcessInstance({
      processInstanceKey: instance,
      activateInstructions: [{ elementId: element, variableInstructions: [{ variables }] }],
      terminateInstructions: terminate ? [{ elementInstanceKey: terminate }] : [],
    });
  }

  migrate(instance, target, element) {
    return this.client.migrateProcessInstance({
      processInstanceKey: instance,
      targetProcessDefinitionKey: target,
      mappingInstructions: [{ sourceElementId: element, targetElementId: element }],
    });
  }

  async evaluate({ id, key, variables }) {
    const which = id === undefined ? { decisionDefinitionKey: key } : { decisionDefinitionId: id };
    const answer = await this.client.evaluateDecision({ ...which, variables });
    const [evaluated] = answer.evaluatedDecisions;
    return {
      key: String(answer.decisionDefinitionKey),
      id: answer.decisionDefinitionId,
      output: answer.output,
      rules: evaluated.matchedRules.map((rule) => rule.ruleId),
    };
  }

  async publish(message) {
    return (await this.client.publishMessage({ timeToLive: 0, ...message })).messageKey;
  }

  async signal(name, variables) {
    return (await this.client.broadcastSignal({ signalName: name, variables })).signalKey;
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
    // An 8.6 gateway uses a different name for the key than the library does.
    const key = (job) => String(job.jobKey ?? job.key);
    return jobs.map((job) => ({ ...job, key: key(job), process: job.processDefinitionId }));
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
    return this.client.errorJob({ jobKey: key, errorCode: code, errorMessage: message, variables });
  }

  retries(key, retries) {
    return this.client.updateJob({ jobKey: key, retries });
  }

  timeout(key, timeout) {
    return this.client.updateJob({ jobKey: key, timeout });
  }

  resolve(key) {
    return this.client.resolveIncident(key);
  }

  worker(type, timeout, handle) {
    return this.client.createJobWorker({
      type,
      worker: 'worker',
      maxJobsToActivate: 16,
      timeout,
      pollIntervalMs: 50,
      jobHandler: (job) => handle(job.jobKey, job.variables, () => job.complete({ done: true })),
    });
  }

  async close() {
    this.client.stopWorkers();
  }
}

module.exports = { Rest };
