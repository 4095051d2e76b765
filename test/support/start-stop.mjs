/**
 * Starts and stops an embedded server many times in this process (node --expose-gc --max-semi-space-size=1). Prints, as JSON, the
 * descriptors, libuv handles and resident memory before and after, and the smallest memory growth of three runs.
 *
 * V8 gives each delayed task an unreferenced timer, so those are counted separately. Its young generation would grow
 * by 100 MB, hence the size limit and the warm-up rounds.
 */
import { readdirSync } from 'node:fs';
import { connect } from 'node:net';
import { createServer } from 'kvasir';

const rounds = Number(process.argv[2]);

function exchange(port) {
  return new Promise((resolve, reject) => {
    const socket = connect(port, '127.0.0.1', () => socket.write('SET k v\r\nGET k\r\n'));
    let received = '';
    socket.on('data', (chunk) => {
      received += chunk;
      if (received === '+OK\r\n$1\r\nv\r\n') socket.destroy();
    });
    socket.on('error', reject);
    socket.on('close', resolve);
  });
}

async function round(server) {
  const { port } = await server.listen();
  await Promise.all([exchange(port), exchange(port)]);
  await server.close();
}

/** Measures the resources that remain after asynchronous clean-up. */
async function held() {
  for (let i = 0; i < 5; i++) {
    global.gc();
    await new Promise((resolve) => setImmediate(resolve));
  }
  const { libuv } = process.report.getReport();
  const timers = libuv.filter((handle) => handle.type === 'timer' && !handle.is_referenced).length;
  return {
    descriptors: readdirSync('/proc/self/fd').length,
    handles: libuv.length - timers,
    timers,
    rss: process.memoryUsage.rss(),
  };
}

const again = createServer();
for (let i = 0; i < 80; i++) {
  await round(createServer());
  await round(again);
}
const before = await held();
let after = before;
// Memory use is noisy, but a leak shows in every run.
let growth = Number.POSITIVE_INFINITY;
for (let stretch = 0; stretch < 3; stretch++) {
  const { rss } = after;
  for (let i = 0; i < rounds; i++) {
    await round(createServer());
    await round(again);
  }
  after = await held();
  growth = Math.min(growth, after.rss - rss);
}
console.log(JSON.stringify({ before, after, growth }));
