import { createServer } from 'node:net';

/**
 * Returns a function that hands out free loopback ports from [first, first + count), in rotation. It starts
 * at a random port, to avoid sockets left by a previous run. The range should lie below the ephemeral ports,
 * or an outgoing connection could take a port first.
 */
export function portsOf(first: number, count: number): () => Promise<number> {
  let given = Math.floor(Math.random() * count);
  return async () => {
    for (let tries = 0; tries < count; tries++) {
      const port = first + (given++ % count);
      if (await isFree(port)) return port;
    }
    throw new Error('no port is free');
  };
}

function isFree(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const probe = createServer();
    probe.once('error', () => resolve(false));
    probe.listen(port, '127.0.0.1', () => probe.close(() => resolve(true)));
  });
}
