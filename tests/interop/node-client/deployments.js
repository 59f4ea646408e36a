'use strict';

const { UNKNOWN } = require('./tour');

/** Topology; resources deployed and deleted. */
async function tour(tour) {
  await topology(tour);
  await several(tour);
  await refused(tour);
  await deletion(tour);
}

async function topology(tour) {
  const { brokers, clusterSize, partitionsCount, gatewayVersion } = await tour.api.topology();
  tour.equal(clusterSize, brokers.length, 'topology: all brokers');
  tour.check(gatewayVersion.startsWith('8.'), "with the gateway's version");
  const led = brokers
    .flatMap((broker) => broker.partitions)
    .filter(({ role, health }) => /^leader$/i.test(role) && /^healthy$/i.test(health))
    .map(({ partitionId }) => partitionId)
    .sort();
  const all = Array.from({ length: partitionsCount }, (_, at) => at + 1);
  tour.equal(all, led, 'every partition has one leader, a healthy one');
  tour.check(
    brokers.every(({ host, port }) => host && port > 0),
    'brokers have an address',
  );
}

/** Resource files by the broker feature that they require. */
const MORE = {
  decision: 'decision.dmn',
  form: 'form.form',
  signal: 'signal.bpmn',
  user_task: 'user_task.bpmn',
};

async function several(tour) {
  const more = Object.keys(MORE).filter((what) => !tour.lacks(what));
  const files = ['tasks.bpmn', ...more.map((what) => MORE[what])];
  const deployed = await tour.api.deploy(files.map((file) => tour.resource(file)));
  const processes = 4 + files.filter((file) => file.endsWith('.bpmn')).length;
  tour.equal(processes, deployed.processes.length, 'processes are deployed');
  const two = deployed.processes.find(({ id }) => id === tour.name('two'));
  const { key, ...rest } = two;
  const expected = { id: tour.name('two'), version: 1, resource: 'tasks.bpmn', tenant: '<default>' };
  tour.equal(expected, rest, 'with names and versions');
  tour.check(/^\d+$/.test(key) && /^\d+$/.test(deployed.key), 'and keys');
  if (!tour.lacks('decision')) {
    tour.equal([tour.name('decision')], deployed.decisions, 'a decision');
    tour.equal(1, deployed.requirements, 'its requirements');
  }
  if (!tour.lacks('form')) tour.equal([tour.name('form')], deployed.forms, 'a form');
  await tour.known(tour.name('none'), 1);
  const same = await tour.api.deploy([tour.resource('tasks.bpmn')]);
  tour.equal(1, same.processes[0].version, 'unchanged: the same version');
  const { name, content } = tour.resource('tasks.bpmn');
  const changed = content.replace('first of two', 'erste von zweien: Grüße 🐝');
  const next = await tour.api.deploy([{ name, content: changed }]);
  tour.equal(2, next.processes[0].version, 'changed: the next version');
  await tour.known(tour.name('none'), 2);
}

async function refused(tour) {
  const broken = () => tour.api.deploy([{ name: 'broken.bpmn', content: '<nothing' }]);
  const words = 'Expected to deploy new resources, but encountered the following errors';
  await tour.refused('invalid', words, broken, 'a broken resource is rejected');
  for (const what of Object.keys(MORE).filter((lacked) => tour.lacks(lacked))) {
    const text = MORE[what].endsWith('.bpmn') ? 'currently not supported' : 'runs BPMN only';
    const deploy = () => tour.api.deploy([tour.resource(MORE[what])]);
    await tour.refused('invalid', text, deploy, `${MORE[what]} is rejected with a clear message`);
  }
}

async function deletion(tour) {
  const gone = await tour.api.deploy([tour.resource('tasks.bpmn', tour.name('deleted-'))]);
  for (const { key } of gone.processes) await tour.api.delete(key);
  const [{ id }] = gone.processes;
  const words = `Expected to find process definition with process ID '${id}'`;
  const create = () => tour.api.create({ process: id });
  await tour.refused('notFound', words, create, 'resources are deleted');
  const unknown = () => tour.api.delete(UNKNOWN);
  await tour.refused('notFound', 'no resource found', unknown, 'unknown ones are rejected');
}

module.exports = { tour };
