/** Dual-channel replication, where the RDB has its own connection. The test plays the replica. */
import { connect, type Socket } from 'node:net';
import { afterEach, describe, expect, test } from 'vitest';
import { type RunningKvasir, startKvasir } from '../../support/kvasir.js';
import { infoField, until } from '../../support/replication.js';
import type { RespClient } from '../../support/resp-client.js';

/** A raw connection that sends commands and collects all received bytes in one string. */
class Link {
  text = '';
  private constructor(private readonly socket: Socket) {
    socket.setEncoding('latin1').on('data', (text: string) => {
      this.text += text;
    });
    socket.on('error', () => {});
  }

  static open(port: number): Promise<Link> {
    return new Promise((resolve, reject) => {
      const socket = connect({ host: '127.0.0.1', port }, () => resolve(new Link(socket)));
      socket.once('error', reject);
    });
  }

  /** Sends a line, and waits until the bytes received after it match `answer`. */
  async ask(line: string, answer: RegExp): Promise<RegExpExecArray> {
    this.text = '';
    this.socket.write(`${line}\r\n`);
    return this.get(answer);
  }

  async get(answer: RegExp): Promise<RegExpExecArray> {
    await until(
      `${answer}`,
      async () => this.text,
      (text) => answer.test(text),
    );
    return answer.exec(this.text)!;
  }

  close(): void {
    this.socket.destroy();
  }
}

interface Received {
  id: string;
  /** The replication offset of the snapshot. */
  offset: number;
  client: string;
}

let server: RunningKvasir;
let client: RespClient;
let main: Link | undefined;

async function start(...options: string[]): Promise<void> {
  server = await startKvasir([
    ...['--repl-diskless-sync-delay', '0', '--repl-backlog-size', '16384', '--enable-debug-command', 'yes'],
    ...['--dual-channel-replication-enabled', 'yes', '--loglevel', 'debug', ...options],
  ]);
  client = await server.connect();
  await client.send('SET', 'before', '1');
}

afterEach(async () => {
  main?.close();
  main = undefined;
  client.close();
  await server.stop();
});

/** Receives the RDB, then drops the RDB connection. */
async function receive(): Promise<Received> {
  const link = await Link.open(server.port);
  await link.ask('REPLCONF capa eof rdb-only 1 rdb-channel 1 listening-port 7000 version 9.1.2', /^\+OK\r\n/);
  const [, offset, id, number] = await link.ask('SYNC', /\$ENDOFF:(\d+) (\w{40}) \d+ (\d+)\r\n/);
  const [, mark] = await link.get(/\$EOF:(\w{40})\r\n/);
  await link.get(new RegExp(`\\$EOF:${mark}\r\n[\\s\\S]*${mark}`));
  expect(await infoField(client, 'replicas_waiting_psync')).toBe('1');
  link.close();
  await server.logged(/Postpone RDB client id=\d+ \(127\.0\.0\.1:7000\) free for \d+ seconds/);
  return { id: id!, offset: Number(offset), client: number! };
}

async function join(received: Received): Promise<RegExpExecArray> {
  main = await Link.open(server.port);
  await main.ask(
    'REPLCONF capa eof capa psync2 capa dual-channel listening-port 7000 version 9.1.2',
    /^\+OK\r\n/,
  );
  return main.ask(`REPLCONF set-rdb-client-id ${received.client}`, /^[+-].*\r\n/);
}

const gone = () =>
  until(
    'place',
    () => infoField(client, 'replicas_waiting_psync'),
    (n) => n === '0',
  );

describe('a replica that has received the RDB and not yet sent PSYNC', () => {
  test("can continue from the snapshot's offset, although the backlog size is exceeded", async () => {
    await start();
    const received = await receive();
    for (let i = 0; i < 100; i++) await client.send('SET', `key:${i}`, 'x'.repeat(1000));
    expect((await join(received))[0]).toBe('+OK\r\n');
    await main!.ask(`PSYNC ${received.id} ${received.offset + 1}`, /^\+CONTINUE/);
    await main!.get(/\r\nSET\r\n\$5\r\nkey:0\r\n[\s\S]*\r\nSET\r\n\$6\r\nkey:99\r\n/);
    await expect
      .poll(() => server.log)
      .toMatch(/Remove psync waiting replica 127\.0\.0\.1:7000 with cid \d+, repl buffer block ref count/);
    await gone();
    expect(await infoField(client, 'sync_partial_ok')).toBe('1');
  });

  test('is dropped after the grace period', async () => {
    await start();
    await client.send('DEBUG', 'DELAY-RDB-CLIENT-FREE-SECONDS', '0');
    const received = await receive();
    await server.logged(
      /failed to establish PSYNC within the grace period \(\d+ seconds\)\. Freeing RDB client \d+\./,
    );
    expect((await join(received))[0]).toBe(`-ERR Unrecognized RDB client id ${received.client}\r\n`);
    await gone();
  });

  test('is dropped at the output buffer limit', async () => {
    await start('--client-output-buffer-limit', 'replica 100kb 0 0');
    const received = await receive();
    for (let i = 0; i < 200; i++) await client.send('SET', `key:${i}`, 'x'.repeat(1000));
    await server.logged(/scheduled to be closed ASAP for overcoming of output buffer limits/);
    expect((await join(received))[0]).toBe(`-ERR Unrecognized RDB client id ${received.client}\r\n`);
    await gone();
  });
});
