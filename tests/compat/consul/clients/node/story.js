// The story of programs_test.py, with Node's client. The argument is the port.

const assert = require('node:assert');
const Consul = require('consul');

async function main() {
  const client = new Consul({host: '127.0.0.1', port: process.argv[2]});
  const session = (await client.session.create({ttl: '30s'})).ID;
  assert(await client.kv.set({key: 'lock', value: 'node', acquire: session}));
  await client.agent.service.register({name: 'story', port: 80, check: {ttl: '60s'}});
  await client.agent.check.pass('service:story');
  console.log('ready');
  const watch = client.watch({method: client.kv.get, options: {key: 'go'}});
  await new Promise((resolve) => watch.on('change', (entry) => entry && resolve()));
  watch.end();
  assert.equal((await client.session.renew(session))[0].ID, session);
  assert.equal((await client.health.service({service: 'story', passing: true})).length, 1);
  assert(await client.kv.set({key: 'lock', value: '', release: session}));
  await client.agent.service.deregister('story');
  client.destroy();
}

main();
