/** The application or the bystander. Each has a thread, so that other clients do not block its event loop. */
import { setTimeout as sleep } from 'node:timers/promises';
import { workerData } from 'node:worker_threads';
import { encode } from '../../servers/resp.js';
import { type Endpoint, RetryingClient, timetable } from './retrying-client.js';
import { CLIENTS, currentBucket, PERIOD_MS, type Timeline, TLS_EVERY } from './timeline.js';

export interface ClientThread {
  readonly role: 'application' | 'bystander';
  readonly endpoint: Endpoint;
  readonly plainPort: number;
  readonly timeline: Timeline;
}

const BYSTANDER_PAUSE_MS = 2;
const { role, endpoint, plainPort, timeline } = workerData as ClientThread;

async function runApplicationClient(index: number): Promise<void> {
  const client = new RetryingClient(index % TLS_EVERY === 0 ? endpoint : { port: plainPort, tls: false });
  const key = `{app}session:${index}`;
  const requests = [
    ['INCR', '{app}hits'],
    ['SET', key, 'x'.repeat(32)],
    ['GET', key],
    ['INCR', '{app}hits'],
  ].map(encode);
  let next = index;
  for await (const _ of timetable(PERIOD_MS, index / CLIENTS)) {
    const answered = await client.attempt(requests[next % requests.length]!);
    (answered ? timeline.answered : timeline.failed)[currentBucket(timeline)]!++;
    if (answered) next++;
  }
}

/** A wait lasts from the first attempt to the reply, through any retries. */
async function runBystander(): Promise<never> {
  const client = new RetryingClient(endpoint);
  const request = encode(['GET', '{app}untouched']);
  for (let began = performance.now(); ;) {
    const answered = await client.attempt(request);
    const at = currentBucket(timeline);
    timeline.waitUs[at] = Math.max(timeline.waitUs[at]!, 1000 * (performance.now() - began));
    await sleep(BYSTANDER_PAUSE_MS);
    if (answered) began = performance.now();
  }
}

if (role === 'bystander') await runBystander();
else await Promise.all(Array.from({ length: CLIENTS }, (_, index) => runApplicationClient(index)));
