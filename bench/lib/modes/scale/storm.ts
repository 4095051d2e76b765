/** PUBLISH in a large durable cluster, and whether a storm of requests to the leader delays the controller. */
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { median } from '../../report/stats.js';
import { RespClient } from '../../servers/resp.js';
import type { Figures } from './figures.js';
import type { Fleet, Member } from './fleet.js';

const COMMANDS = 9;
const STORM_CLIENTS = 8;

async function subscribe({ port }: Member): Promise<Socket> {
  const socket = connect(port, '127.0.0.1');
  socket.write('SUBSCRIBE news\r\n');
  await once(socket, 'data');
  return socket;
}

async function publishSeconds(members: readonly Member[], publisher: Member): Promise<number> {
  const subscribers = await Promise.all(members.map(subscribe));
  const began = performance.now();
  const arrivals = subscribers.map((socket) =>
    once(socket, 'data', { signal: AbortSignal.timeout(300_000) }),
  );
  await publisher.client.command('PUBLISH', 'news', 'hello');
  await Promise.all(arrivals);
  const seconds = (performance.now() - began) / 1000;
  for (const socket of subscribers) socket.destroy();
  return seconds;
}

/** The reply to BUMPEPOCH waits for an entry of the log. */
async function commandMs({ client }: Member): Promise<number> {
  const times: number[] = [];
  while (times.length < COMMANDS) {
    const began = performance.now();
    await client.command('CLUSTER', 'BUMPEPOCH');
    times.push(performance.now() - began);
  }
  return median(times);
}

/** Sends the command in a loop on several connections until `work` has ended. */
async function during<T>({ port }: Member, command: readonly string[], work: () => Promise<T>): Promise<T> {
  const clients = await Promise.all(Array.from({ length: STORM_CLIENTS }, () => RespClient.open(port)));
  let isWorking = true;
  const loops = clients.map(async (client) => {
    while (isWorking) await client.command(...command);
    client.close();
  });
  try {
    return await work();
  } finally {
    isWorking = false;
    await Promise.all(loops);
  }
}

export async function storm({ members, shards }: Fleet): Promise<Figures> {
  const leader = shards[0]!.primary;
  const decide = () => commandMs(shards[1]!.primary);
  return {
    'A first PUBLISH reaches a subscriber on every node, s': await publishSeconds(members, leader),
    'A command that the controller decides, ms': await decide(),
    'The same during a storm of CLUSTER SLOTS at the leader': await during(
      leader,
      ['CLUSTER', 'SLOTS'],
      decide,
    ),
    'The same during a storm of PUBLISH at the leader': await during(
      leader,
      ['PUBLISH', 'news', 'x'],
      decide,
    ),
  };
}
