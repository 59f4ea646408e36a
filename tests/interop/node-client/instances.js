'use strict';

const { UNKNOWN } = require('./tour');

/** Process instances: created, cancelled, modified, migrated; their variables; decisions. */
async function tour(tour) {
  await creation(tour);
  await refused(tour);
  await variables(tour);
  await modification(tour);
  await migration(tour);
  await decisions(tour);
}

async function creation(tour) {
  const { api } = tour;
  const process = tour.name('none');
  const first = await api.create({ process, version: 1, tenant: '<default>' });
  tour.equal(
    { process, version: 1, tenant: '<default>' },
    { process: first.process, version: first.version, tenant: first.tenant },
    'an instance of a version',
  );
  const latest = await api.create({ process });
  tour.equal(2, latest.version, 'an instance of the latest version');
  tour.check(latest.instance !== first.instance, 'instances have distinct keys');
  const given = {
    text: 'Grüße, 世界 🐝 "quoted" \\ \n',
    fraction: 0.1,
    list: [1, 'two', [], { three: 3 }],
    yes: true,
    empty: '',
  };
  tour.equal(given, await api.result({ process, variables: given }), 'a result has all variables');
  const some = await api.result({ process, variables: given, fetch: ['yes', 'unknown'] });
  tour.equal({ yes: true }, some, 'or only the requested ones');
  await api.create({ process: tour.name('two'), variables: { from: 1 }, start: 'second' });
  const job = await tour.take('second');
  tour.equal('second', job.elementId, 'an instance starts before the named element');
  tour.equal({ from: 1 }, job.variables, 'with its variables');
  await api.complete(job.key);
}

async function refused(tour) {
  const { api } = tour;
  const unknown = () => api.create({ process: 'nobody-knows' });
  let words = "Expected to find process definition with process ID 'nobody-knows'";
  await tour.refused('notFound', words, unknown, 'an unknown process is rejected');
  const other = () => api.create({ process: tour.name('none'), tenant: 'other' });
  await tour.refused('invalid', 'multi-tenancy is disabled', other, 'another tenant is rejected');
  const nowhere = () => api.create({ process: tour.name('none'), start: 'nowhere' });
  words = "no element found with id 'nowhere'";
  await tour.refused('invalid', words, nowhere, 'an unknown start element is rejected');
  const instance = await tour.start('message', { order: 'cancelled' });
  await api.cancel(instance);
  words = `Expected to cancel a process instance with key '${instance}'`;
  await tour.refused('notFound', words, () => api.cancel(instance), 'a cancelled instance is gone');
}

async function variables(tour) {
  const { api } = tour;
  const instance = await tour.start('two', { kept: 1 });
  const job = await tour.take('first');
  await api.set(instance, { global: 2 }, false);
  await api.set(job.elementInstanceKey, { near: 3 }, true);
  // The job has them once it is activated again.
  await api.fail(job.key, { retries: 3 });
  const again = await tour.take('first');
  const all = { kept: 1, global: 2, near: 3 };
  tour.equal(all, again.variables, 'a task sees local and outer variables');
  await api.complete(again.key);
  const second = await tour.take('second');
  tour.equal({ kept: 1, global: 2 }, second.variables, 'local ones end with their task');
  await api.cancel(instance);
  const words = 'no such element was found';
  const unknown = () => api.set(UNKNOWN, { a: 1 }, false);
  await tour.refused('notFound', words, unknown, 'an unknown element is rejected');
}

async function modification(tour) {
  const { api } = tour;
  const instance = await tour.start('two');
  const first = await tour.take('first');
  const modify = () => api.modify(instance, 'second', { modified: 'yes' }, first.elementInstanceKey);
  if (tour.lacks('modification')) {
    await tour.notEmbedded(modify, 'modification');
    await api.cancel(instance);
    return;
  }
  await modify();
  const second = await tour.take('second');
  tour.equal({ modified: 'yes' }, second.variables, 'a modified instance continues at another element');
  const gone = () => api.complete(first.key);
  await tour.refused('notFound', 'no such job was found', gone, 'the job of the terminated element is gone');
  await api.complete(second.key);
  const words = 'no process instance found';
  await tour.refused('notFound', words, modify, 'an ended instance is not modified');
}

async function migration(tour) {
  const { api } = tour;
  const process = tour.name('two');
  const old = await api.create({ process, version: 1 });
  const current = await api.create({ process });
  await api.cancel(current.instance);
  const migrate = (element) => () => api.migrate(old.instance, current.definition, element);
  if (tour.lacks('migration')) {
    await tour.notEmbedded(migrate('first'), 'migration');
  } else {
    await migrate('first')();
    const job = await tour.take('first');
    tour.equal(2, job.processDefinitionVersion, 'a migrated instance has its new version');
    const words = 'Expected to migrate process instance';
    const nowhere = migrate('nowhere');
    await tour.refused('invalid', words, nowhere, 'a plan for an unknown element is rejected');
  }
  await api.cancel(old.instance);
}

async function decisions(tour) {
  const evaluate = (which) => tour.api.evaluate(which);
  const unknown = () => evaluate({ id: tour.name('nothing'), variables: {} });
  if (tour.lacks('decision')) {
    await tour.notEmbedded(unknown, 'evaluating a decision');
    return;
  }
  await tour.refused('notFound', 'no decision found', unknown, 'an unknown decision is rejected');
  const byId = await evaluate({ id: tour.name('decision'), variables: { amount: 12 } });
  tour.equal(tour.name('decision'), byId.id, 'a decision is evaluated by id');
  tour.equal('"large"', byId.output, 'to its output');
  tour.equal(['large'], byId.rules, 'by the rule that matched');
  const byKey = await evaluate({ key: byId.key, variables: { amount: 2 } });
  tour.equal('"small"', byKey.output, 'and by key');
}

module.exports = { tour };
