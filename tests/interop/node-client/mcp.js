'use strict';

/*
 * Calls every tool at `/mcp/cluster` of a fresh `beegate dev`, TEST_TOUR_REST (URL), with the official MCP client.
 * An argument pins a protocol version that has no handshake. Without one, the client sends `initialize`, and connects
 * through `c8ctl mcp-proxy` if TEST_C8CTL is the path of c8ctl.
 */

const { readFileSync } = require('node:fs');
const { basename, join } = require('node:path');
const { Client, StreamableHTTPClientTransport } = require('@modelcontextprotocol/client');
const { StdioClientTransport } = require('@modelcontextprotocol/client/stdio');
const { AjvJsonSchemaValidator } = require('@modelcontextprotocol/client/validators/ajv');
const tap = require('./tap');

const REST = process.env.TEST_TOUR_REST;
const VERSION = process.argv[2];
const RESOURCES = ['contract/processes.bpmn', 'clients/decision.dmn', 'clients/form.form'];
/** The tools in the documentation of Camunda 8.9. */
const TOOLS = `assignUserTask createProcessInstance getClusterStatus getIncident getProcessDefinition
  getProcessDefinitionXml getProcessInstance getTopology getUserTask getVariable resolveIncident searchIncidents
  searchProcessDefinitions searchProcessInstances searchUserTaskVariables searchUserTasks searchVariables`.split(/\s+/);

function transport() {
  const c8ctl = process.env.TEST_C8CTL;
  if (!c8ctl || VERSION) return new StreamableHTTPClientTransport(new URL('/mcp/cluster', REST));
  // With CI set, c8ctl does not look for updates.
  const env = { CAMUNDA_BASE_URL: `${REST}/v2`, CI: '1' };
  return new StdioClientTransport({ command: process.execPath, args: [c8ctl, 'mcp-proxy'], env });
}

async function post(path, body) {
  const json = { headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) };
  const response = await fetch(`${REST}/v2/${path}`, {
    method: 'POST',
    ...(body instanceof FormData ? { body } : json),
  });
  if (!response.ok) throw new Error(await response.text());
  return response.status === 204 ? null : response.json();
}

async function deploy() {
  const form = new FormData();
  for (const path of RESOURCES) {
    form.append('resources', new Blob([readFileSync(join('tests', 'interop', 'resources', path))]), basename(path));
  }
  await post('deployments', form);
}

async function definitions(call) {
  tap.equal('HEALTHY', await call('getClusterStatus'), 'the status');
  tap.check((await call('getTopology')).brokers.length === 1, 'the topology');
  const filter = { processDefinitionId: 'review', isLatestVersion: true };
  const [{ processDefinitionKey }] = (await call('searchProcessDefinitions', { filter })).items;
  tap.equal('Review', (await call('getProcessDefinition', { processDefinitionKey })).name, 'a definition');
  tap.check((await call('getProcessDefinitionXml', { processDefinitionKey })).startsWith('<?xml'), 'its XML');
}

async function userTasks(call) {
  const note = 'x'.repeat(9000);
  const { processInstanceKey } = await call('createProcessInstance', {
    processDefinitionId: 'review',
    variables: { note },
  });
  const { startDate } = await call('getProcessInstance', { processInstanceKey });
  const count = async (range) => {
    const search = { filter: { processInstanceKey, startDate: range }, sort: [{ field: 'startDate', order: 'DESC' }] };
    return (await call('searchProcessInstances', search)).items.length;
  };
  tap.equal(
    [1, 0],
    [await count({ from: startDate }), await count({ to: startDate })],
    'a range includes only its start',
  );
  const [{ userTaskKey }] = (await call('searchUserTasks', { filter: { processInstanceKey, state: 'CREATED' } })).items;
  const assignee = async () => (await call('getUserTask', { userTaskKey })).assignee;
  await call('assignUserTask', { userTaskKey, assignee: 'ann' });
  const claim = { userTaskKey, assignee: 'bob', assignmentOptions: { allowOverride: false } };
  tap.equal(409, (await call('assignUserTask', claim, true)).status, 'a claim of an assigned task');
  tap.equal('ann', await assignee(), 'an assignment');
  await call('assignUserTask', { userTaskKey });
  tap.equal(null, await assignee(), 'an unassignment');
  const [whole] = (await call('searchUserTaskVariables', { userTaskKey, truncateValues: false })).items;
  tap.equal(note, JSON.parse(whole.value), 'the variables of a task');
  const [{ variableKey, isTruncated }] = (await call('searchVariables', { filter: { processInstanceKey } })).items;
  tap.check(isTruncated, 'a search truncates long values');
  tap.equal(note, JSON.parse((await call('getVariable', { variableKey })).value), 'a lookup does not');
}

async function incidents(call) {
  const { processInstanceKey } = await call('createProcessInstance', { processDefinitionId: 'shipping' });
  const activate = async () =>
    (await post('jobs/activation', { type: 'pack', timeout: 60_000, maxJobsToActivate: 1 })).jobs[0];
  await post(`jobs/${(await activate()).jobKey}/failure`, { retries: 0 });
  const [{ incidentKey }] = (await call('searchIncidents', { filter: { processInstanceKey } })).items;
  await call('resolveIncident', { incidentKey });
  tap.equal('RESOLVED', (await call('getIncident', { incidentKey })).state, 'a resolved incident');
  tap.equal(1, (await activate()).retries, 'its job has a retry');
  tap.equal(404, (await call('getIncident', { incidentKey: '1' }, true)).status, 'an error is a result');
}

async function main() {
  await deploy();
  const versionNegotiation = { mode: VERSION ? { pin: VERSION } : 'legacy' };
  const client = new Client({ name: 'tour', version: '1' }, { versionNegotiation });
  await client.connect(transport());
  if (VERSION) tap.equal(VERSION, client.getNegotiatedProtocolVersion(), 'the protocol version');
  const { tools } = await client.listTools();
  tap.equal(TOOLS, tools.map((tool) => tool.name).sort(), 'the documented tools');
  const validator = new AjvJsonSchemaValidator();
  const call = async (name, given = {}, fails = false) => {
    const { inputSchema } = tools.find((tool) => tool.name === name);
    const { valid, errorMessage } = validator.getValidator({ ...inputSchema, additionalProperties: false })(given);
    if (!valid) throw new Error(`the schema of ${name} refuses its arguments: ${errorMessage}`);
    const result = await client.callTool({ name, arguments: given });
    if (result.isError !== fails) throw new Error(`${name}: ${JSON.stringify(result)}`);
    return result.structuredContent ?? result.content[0].text;
  };
  await definitions(call);
  await userTasks(call);
  await incidents(call);
  await client.close();
}

main().then(tap.end, (error) => {
  tap.failed(error);
  process.exit(1);
});
