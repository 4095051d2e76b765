/** io-threads: replies are correct whichever thread does the I/O, and threads start, sleep and stop. */

import { readdirSync, readFileSync } from 'node:fs';
import { afterAll, afterEach, describe, expect, test } from 'vitest';
import { Certificates } from '../../support/certificates.js';
import { freePort, type RunningKvasir, startKvasir } from '../../support/kvasir.js';
import type { RespClient } from '../../support/resp-client.js';
import { work } from '../../support/work.js';

let server: RunningKvasir;

afterEach(() => server.kill());

async function info(client: RespClient, name: string): Promise<string | undefined> {
  const text = String(await client.send('INFO', 'everything'));
  return new RegExp(`^${name}:(.*)\r$`, 'm').exec(text)?.[1];
}

const status = (pid: number, task: string) => readFileSync(`/proc/${pid}/task/${task}/status`, 'latin1');

/** Names of the threads, each with the CPUs that it may run on. */
const threads = (pid: number): (string | undefined)[][] =>
  readdirSync(`/proc/${pid}/task`)
    .map(
      (task) =>
        /^Name:\t(io_thd_.*)[\s\S]*^Cpus_allowed_list:\t(.*)$/m.exec(status(pid, task))?.slice(1) ?? [],
    )
    .filter((thread) => thread.length > 0)
    .sort();

const certificates = new Certificates();
afterAll(() => certificates.remove());

describe('io-threads', () => {
  test.each([
    ['plain', false],
    ['encrypted', true],
  ])(
    '%s clients get their replies while threads start and stop and other clients disconnect',
    async (_, encrypted) => {
      const port = await freePort();
      const options = encrypted ? certificates.serverOptions(port) : [];
      server = await startKvasir([...options, '--io-threads', '3', '--io-threads-always-active', 'yes']);
      const to = encrypted ? { port, tls: certificates.client('client') } : {};
      const admin = await server.connect(to);
      const clients = await Promise.all(Array.from({ length: 40 }, () => server.connect(to)));
      let working = true;
      const all = Promise.all(clients.map((client, clientIndex) => work(client, clientIndex, 25))).finally(
        () => {
          working = false;
        },
      );
      const disturb = async () => {
        for (let i = 0; working; i++) {
          expect(await admin.send('CONFIG', 'SET', 'io-threads', String([1, 4, 2, 3][i % 4]))).toBe('OK');
          const shortLived = await Promise.all(Array.from({ length: 5 }, () => server.connect(to)));
          for (const client of shortLived) {
            client.write('*2\r\n$3\r\nGET\r\n$5\r\nkey:0\r\n'.repeat(4));
            client.write('*3\r\n$3\r\nSET\r\n$4\r\nhalf\r\n$100000\r\nabc');
          }
          expect(await admin.send('PING')).toBe('PONG');
          for (const client of shortLived) client.close();
        }
      };
      await Promise.all([all, disturb()]);
      expect(await admin.send('EXISTS', 'half')).toBe(0);
      expect(Number(await info(admin, 'io_threaded_reads_processed'))).toBeGreaterThan(0);
      expect(Number(await info(admin, 'io_threaded_writes_processed'))).toBeGreaterThan(0);
    },
  );

  test('CONFIG SET starts and stops threads, and INFO has a line for each', async () => {
    server = await startKvasir(['--server-cpulist', '0']);
    const admin = await server.connect();
    expect(threads(server.pid)).toEqual([]);
    await admin.send('CONFIG', 'SET', 'io-threads', '3');
    await admin.send('PING');
    expect(threads(server.pid)).toEqual([
      ['io_thd_1', '0'],
      ['io_thd_2', '0'],
    ]);
    await expect.poll(() => server.log).toContain('Changing number of IO threads from 1 to 3.');
    expect(await info(admin, 'used_active_time_io_thread_2')).toMatch(/^\d+\.\d{6}$/);
    expect(await info(admin, 'used_active_time_io_thread_3')).toBeUndefined();
    await admin.send('CONFIG', 'SET', 'io-threads', '1');
    await admin.send('PING');
    expect(threads(server.pid)).toEqual([]);
    expect(await info(admin, 'used_active_time_io_thread_1')).toBeUndefined();
  });

  test('auto starts no thread on one CPU, and INFO and the metrics have the number', async () => {
    const http = await freePort();
    server = await startKvasir(['--io-threads', 'auto', '--server-cpulist', '0', '--http-port', `${http}`]);
    const admin = await server.connect();
    expect(await admin.send('CONFIG', 'GET', 'io-threads')).toEqual(['io-threads', 'auto']);
    expect(await info(admin, 'io_threads')).toBe('1');
    await admin.send('CONFIG', 'SET', 'io-threads', '3');
    expect(await info(admin, 'io_threads')).toBe('3');
    await admin.send('CONFIG', 'SET', 'io-threads', 'auto');
    expect(await info(admin, 'io_threads')).toBe('1');
    expect(await (await fetch(`http://127.0.0.1:${http}/metrics`)).text()).toContain(
      '\nredis_config_io_threads 1\n',
    );
  });

  test('threads sleep under low load', async () => {
    server = await startKvasir(['--io-threads', '4']);
    const admin = await server.connect();
    await expect.poll(() => info(admin, 'io_threads_active')).toBe('0');
    const before = await info(admin, 'used_active_time_io_thread_1');
    for (let i = 0; i < 100; i++) await admin.send('PING');
    expect(await info(admin, 'used_active_time_io_thread_1')).toBe(before);
    expect(await info(admin, 'io_threaded_reads_processed')).toBe('0');
  });
});
