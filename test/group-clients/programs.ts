/** The clients that run as other programs. They find the group's name and Sentinels in the variable GROUP. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { expect, onTestFailed, onTestFinished } from 'vitest';
import { NAME } from '../support/group.js';
import { freePort } from '../support/kvasir.js';
import { ToolProcess, temporaryDirectory } from '../support/tool-process.js';
import type { Address } from './hosts.js';

const source = (name: string) => join(import.meta.dirname, name);
const PYTHON = '/usr/bin/python3';

export const REDIS_PY = [PYTHON, source('writer.py')];

/** Each worker takes one job at a time, with BRPOP. */
const QUEUES = {
  sidekiq: { producer: ['ruby', source('jobs.rb')], worker: ['sidekiq', '-c', '1', '-r', source('jobs.rb')] },
  celery: { producer: [PYTHON, source('tasks.py')], worker: [PYTHON, source('tasks.py'), 'work'] },
};

function start(command: string[], sentinels: readonly Address[], env: NodeJS.ProcessEnv = {}): ToolProcess {
  const process = new ToolProcess(command, {
    GROUP: [NAME, ...sentinels.map(({ host, port }) => `${host}:${port}`)].join(' '),
    ...env,
  });
  onTestFailed(() => console.log(`--- ${command.join(' ')}\n${process.stderr.slice(-3000)}`));
  onTestFinished(async () => void (await process.kill('SIGKILL')));
  return process;
}

/** The result lists the numbers that the program has printed. */
export function startPrinter(
  command: string[],
  sentinels: readonly Address[],
  env: NodeJS.ProcessEnv = {},
): () => string[] {
  const process = start(command, sentinels, env);
  return () => {
    if (process.child.exitCode !== null) throw new Error(`${command.join(' ')} has ended`);
    return process.stdout.match(/^\d+(?=\n)/gm) ?? [];
  };
}

export function startQueues(sentinels: readonly Address[]) {
  return Object.entries(QUEUES).map(([name, { producer, worker }]) => {
    const { stdin, stdout } = start(producer, sentinels).child;
    const outcomes = createInterface(stdout)[Symbol.asyncIterator]();
    const add = async (number: string) => {
      stdin.write(`${number}\n`);
      const { value } = await outcomes.next();
      if (value !== 'OK') throw new Error(value);
    };
    return { name, add, done: startPrinter(worker, sentinels) };
  });
}

export async function buildGoRedis(): Promise<string[]> {
  const program = join(temporaryDirectory(), 'writer');
  const env = { GO111MODULE: 'off', GOPATH: '/usr/share/gocode', CGO_ENABLED: '0' };
  expect(
    await new ToolProcess(['go', 'build', '-o', program, source('writer.go')], env).exited,
  ).toMatchObject({ code: 0, stderr: '' });
  return [program];
}

/** Returns a port that leads to the server that passes the probe. */
export async function startHaproxy(servers: readonly Address[], httpPort: number): Promise<number> {
  const [file, port] = [join(temporaryDirectory(), 'haproxy.cfg'), await freePort()];
  writeFileSync(
    file,
    `global
  maxconn 100
listen primary
  bind 127.0.0.1:${port}
  timeout connect 2s
  timeout client 1h
  timeout server 1h
  option httpchk GET /primary
  default-server check port ${httpPort} inter 500ms on-marked-down shutdown-sessions
${servers.map((server, i) => `  server node${i} ${server.host}:${server.port}\n`).join('')}`,
  );
  start(['haproxy', '-db', '-f', file], []);
  return port;
}
