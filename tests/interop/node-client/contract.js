'use strict';

/*
 * Calls operations of Camunda's TypeScript SDK for `python/contract`, and validates each response with the SDK's own
 * zod schemas. It first prints the names of the operations, then one line of JSON for each line that it reads.
 */

const { readdirSync } = require('node:fs');
const { dirname, join } = require('node:path');
const { createInterface } = require('node:readline');
const { pathToFileURL } = require('node:url');
const { createCamundaClient } = require('@camunda8/orchestration-cluster-api');

const DIST = dirname(require.resolve('@camunda8/orchestration-cluster-api'));

const capitalized = (name) => name[0].toUpperCase() + name.slice(1);
const file = ({ name, text }) => new File([text], name);

/** The package loads its schemas from a file that it does not export. */
function loadSchemas() {
  const name = readdirSync(DIST).find((entry) => /^zod\.gen-\w+\.js$/.test(entry));
  return import(pathToFileURL(join(DIST, name)));
}

const clients = new Map();
/** The current call: whether to break its body, and its raw response. */
let exchange;

function connect(address) {
  const config = { CAMUNDA_REST_ADDRESS: address, CAMUNDA_AUTH_STRATEGY: 'NONE', CAMUNDA_SDK_LOG_LEVEL: 'silent' };
  const recording = async (request) => {
    exchange.response = await fetch(
      exchange.malformed ? new Request(request, { method: request.method, body: '{"' }) : request,
    );
    return exchange.response.clone();
  };
  if (!clients.has(address)) clients.set(address, createCamundaClient({ config, fetch: recording }));
  return clients.get(address);
}

async function call(schemas, { address, name, input, files, malformed }) {
  const client = connect(address);
  exchange = { malformed };
  for (const [field, given] of Object.entries(files))
    input[field] = Array.isArray(given) ? given.map(file) : file(given);
  const consistency = { consistency: { waitUpToMs: 0 } };
  // The consistency follows the input, which some operations do not have.
  const isEventual = client[name].toString().includes('consistencyManagement');
  const hasInput = client[name].length > (isEventual ? 2 : 1);
  let thrown;
  try {
    await client[name](...(hasInput ? [input] : []), ...(isEventual ? [consistency] : []));
  } catch (error) {
    thrown = error;
  }
  const { response } = exchange;
  if (!response) throw thrown;
  const text = await response.text();
  const type = response.headers.get('content-type');
  let rejected = response.ok && thrown ? String(thrown) : null;
  if (text) {
    const schema = response.ok ? schemas[`z${capitalized(name)}Response`] : schemas.zProblemDetail;
    // A declared string is the text of the body.
    const isText = !type.includes('json') || schema.safeParse(text).success;
    const { error } = schema.safeParse(isText ? text : JSON.parse(text));
    rejected ??= error?.issues.map((issue) => `${issue.path.join('.')}: ${issue.message}`).join('; ');
  }
  return { status: response.status, type, text, rejected };
}

async function main() {
  const schemas = await loadSchemas();
  const names = Object.keys(schemas).flatMap((name) => /^z(\w+)Data$/.exec(name)?.[1] ?? []);
  console.log(JSON.stringify(names.map((name) => name[0].toLowerCase() + name.slice(1))));
  for await (const line of createInterface({ input: process.stdin })) {
    console.log(JSON.stringify(await call(schemas, JSON.parse(line))));
  }
}

main().catch((error) => {
  console.error(error);
  process.exit(1);
});
