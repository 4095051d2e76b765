import { onTestFinished } from 'vitest';
import type { RespArgument, RespClient } from './resp-client.js';

/** Subscribes to all keyspace events of a server, for the duration of a test. */
export async function watchEvents(server: { connect(): Promise<RespClient> }) {
  const [client, subscriber] = [await server.connect(), await server.connect()];
  onTestFinished(() => {
    for (const connection of [client, subscriber]) connection.close();
  });
  await subscriber.send('PSUBSCRIBE', '__*');
  /** Runs a command, and returns the events since the last call, each as "channel message". */
  const eventsOf = async (...command: RespArgument[]) => {
    await client.send(...command);
    subscriber.write('PING\r\n');
    const events: string[] = [];
    for (;;) {
      const [kind, , channel, message] = (await subscriber.readReply()) as string[];
      if (kind === 'pong') return events;
      events.push(`${channel} ${message}`);
    }
  };
  return { client, eventsOf };
}
