// The installed package serves the console and metrics, on `http-port` and from `kvasir console`. Argument: a free port.
const assert = require('node:assert');
const { spawn } = require('node:child_process');
const { once } = require('node:events');
const { createServer } = require('kvasir');

async function check(url) {
  assert.match(await (await fetch(url)).text(), /<style>.*slot-grid.*<script type="module">.*Slot map/s);
  assert.match(await (await fetch(`${url}metrics`)).text(), /^redis_db_keys\{db="db0"\} 1$/m);
}

async function main(httpPort) {
  const server = createServer({ 'http-port': httpPort });
  const { port } = await server.listen();
  await server.call('SET', 'key', 'value');
  await check(`http://127.0.0.1:${httpPort}/`);

  const args = ['console', `127.0.0.1:${port}`, '--http-port', '0'];
  const child = spawn('node_modules/.bin/kvasir', args, { stdio: ['ignore', 'pipe', 'inherit'] });
  try {
    const output = await Promise.race([once(child.stdout, 'data'), once(child, 'exit')]);
    await check(/http:\S+/.exec(output)[0]);
  } finally {
    child.kill();
  }
  await server.close();
}

main(process.argv[2]);
