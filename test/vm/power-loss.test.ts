/**
 * The systemd unit in a virtual machine that loses power. Starts are slow there, so most losses are copies of its disk,
 * on which servers start outside. Each test ends with one real loss and a reboot.
 */
import { readdirSync, readFileSync, renameSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { codeBlocks, readPage } from '../docs/pages.js';
import { type GroupNode, groupNodes, groupOptions, settled } from '../support/group.js';
import { KvasirProcess } from '../support/kvasir-process.js';
import type { RespClient } from '../support/resp-client.js';
import { GUEST_WAIT, Guest } from './guest.js';
import { lastWriteIn, type Promises, Workload } from './workload.js';

/** For each policy, at least. */
const CUTS = 10;
const REWRITES = 3;
const MAX_MS_BETWEEN_CUTS = 3000;
/** Makes a save last long enough to be cut. */
const KEY_SAVE_DELAY_US = 1000;
const WRITES_LOST = 'No copy with all acknowledged writes has survived';

/** Stands in for npm in the guide's commands. */
const NPM =
  'npm() { if [ "$1" = root ]; then echo /opt; else ln -s /opt/kvasir/bin/kvasir* /usr/local/bin; fi; }';
const INSTALL = `${NPM}\n${codeBlocks(readPage('docs/guides/deployment.md'), 'sh')[0]}`;
/** Another program's fsync commits the new length of the AOF before its bytes. */
const NEIGHBOUR =
  'sleep infinity | until read -t 0.2; do echo; done | dd of=/var/lib/kvasir/neighbour bs=1 oflag=sync >/dev/null 2>&1 &';

interface Cut extends Promises {
  readonly policy: string;
  readonly directory: string;
  /** The last write that the AOF must have. */
  readonly durable: number;
}

const filesIn = (directory: string): string[] =>
  readdirSync(directory, { recursive: true, encoding: 'utf8' });
const temporaryFiles = (directory: string): string[] =>
  filesIn(directory).filter((name) => name.includes('temp-'));
const hasZeroTail = ({ directory }: Cut): boolean =>
  filesIn(directory).some(
    (name) => name.endsWith('.incr.aof') && readFileSync(join(directory, name)).at(-1) === 0,
  );

/** Takes copies of the disk under load, and then cuts the power. Also returns the last acknowledged write. */
async function cutUnderLoad(guest: Guest, ports: readonly number[]): Promise<[Cut[], number]> {
  const clients: RespClient[] = [];
  for (const port of ports) clients.push(await guest.connect(port));
  await guest.run(NEIGHBOUR);
  const load = await Workload.start(guest, ports);
  const cuts: Cut[] = [];
  for (const policy of ['everysec', 'always']) {
    const settings = ['appendfsync', policy, 'rdb-key-save-delay', KEY_SAVE_DELAY_US];
    for (const client of clients) expect(await client.send('CONFIG', 'SET', ...settings)).toBe('OK');
    await load.advanced();
    const rewrites = load.rewrites + REWRITES;
    for (let count = 0; count < CUTS || load.rewrites < rewrites; count++) {
      await sleep(Math.random() * MAX_MS_BETWEEN_CUTS);
      const { promises } = load;
      const durable = policy === 'always' ? promises.acknowledged : promises.synced;
      cuts.push({ ...promises, policy, durable, directory: await guest.copyAfterPowerLoss() });
    }
  }
  const { acknowledged } = load.promises;
  await guest.losePower();
  const interrupted = cuts.filter(({ directory }) => temporaryFiles(directory).length > 0);
  console.log(
    `note: ${cuts.length} cuts in ${acknowledged} writes and ${load.rewrites} rewrites; ` +
      `${cuts.filter(hasZeroTail).length} left a tail of zeros, and ${interrupted.length} a temporary file`,
  );
  return [cuts, acknowledged];
}

async function lastWriteAfterStart(directory: string, appendonly: string): Promise<number> {
  const server = await KvasirProcess.start(directory, ['--appendonly', appendonly]);
  return lastWriteIn(await server.connect()).finally(() => server.kill());
}

/** Waits until the guest's group is in sync, and returns its ports, the primary's first. */
async function settledInGuest(guest: Guest, nodes: readonly GroupNode[]): Promise<number[]> {
  const client = await guest.connect(nodes[0]!.port);
  await expect
    .poll(() => client.send('INFO', 'group'), GUEST_WAIT)
    .toMatch(/group_state:ok(.*in_sync=1){3}/s);
  const [, port] = (await client.send('SENTINEL', 'GET-MASTER-ADDR-BY-NAME', 'main')) as string[];
  return [...new Set([Number(port), ...nodes.map((node) => node.port)])];
}

test('one server, installed by the guide, keeps what it has promised', async () => {
  const guest = await Guest.start();
  expect(await guest.run(`${INSTALL}\nsync`)).toMatch(/PONG$/);
  expect(await guest.run('cat /proc/$(systemctl show -P MainPID kvasir)/comm')).toBe('kvasir-server');
  const [cuts, acknowledged] = await cutUnderLoad(guest, [6379]);
  for (const { directory, policy, durable, saved } of cuts) {
    expect(await lastWriteAfterStart(directory, 'yes'), `the AOF with ${policy}`).toBeGreaterThanOrEqual(
      durable,
    );
    expect(await lastWriteAfterStart(directory, 'no'), 'the RDB file').toBeGreaterThanOrEqual(saved);
    expect(temporaryFiles(directory)).toEqual([]);
  }

  await guest.boot();
  await expect.poll(() => guest.run('systemctl is-active kvasir'), GUEST_WAIT).toBe('active');
  expect(await lastWriteIn(await guest.connect(6379))).toBeGreaterThanOrEqual(acknowledged);
  await guest.run('install -o kvasir /dev/null /var/lib/kvasir/temp-1.rdb; systemctl kill -s KILL kvasir');
  const state = () => guest.run('systemctl show -p NRestarts -p ActiveState kvasir');
  await expect.poll(state, GUEST_WAIT).toBe('NRestarts=1\nActiveState=active');
  expect(await guest.run('find /var/lib/kvasir -name "temp-*"')).toBe('');
  expect(await guest.run('systemctl stop kvasir; systemctl show -P Result kvasir')).toBe('success');
});

test('a group whose nodes lose power together keeps what it has promised', async () => {
  const guest = await Guest.start();
  const nodes = await groupNodes(3);
  const units = nodes.map(({ port }) => `kvasir-${port}`).join(' ');
  await guest.run(INSTALL.slice(0, INSTALL.indexOf('systemctl enable')));
  for (const { port, busPort } of nodes) {
    const options = `--port ${port} --cluster-port ${busPort} --dir /var/lib/kvasir/${port} --cluster-node-timeout 60000`;
    await guest.run(`install -d -o kvasir -g kvasir /var/lib/kvasir/${port}
      cd /etc/systemd/system
      sed 's|^ExecStart=.*|& ${groupOptions(nodes, options).join(' ')}|' kvasir.service >kvasir-${port}.service`);
  }
  await guest.run(`systemctl enable --now ${units}; sync`);
  const [cuts, acknowledged] = await cutUnderLoad(guest, await settledInGuest(guest, nodes));
  for (const { directory, policy, durable } of cuts) {
    for (const node of nodes) {
      node.wipe();
      renameSync(join(directory, `${node.port}`), node.directory);
    }
    const options = groupOptions(nodes, '--appendonly', 'yes', '--repl-diskless-sync-delay', '0');
    await Promise.all(nodes.map((node) => node.start(options)));
    const [primary, ...replicas] = await settled(nodes);
    const last = await lastWriteIn(primary!);
    expect(last, policy).toBeGreaterThanOrEqual(durable);
    for (const replica of replicas) expect(await lastWriteIn(replica)).toBe(last);
    // Only `always` lets a node know that its files are complete.
    expect(primary!.process!.log.includes(WRITES_LOST), `the warning with ${policy}`).toBe(
      policy !== 'always',
    );
    await Promise.all(nodes.map((node) => node.kill()));
  }

  await guest.boot();
  await expect
    .poll(() => guest.run(`systemctl is-active ${units}`), GUEST_WAIT)
    .toBe('active\nactive\nactive');
  const [primary] = await settledInGuest(guest, nodes);
  expect(await lastWriteIn(await guest.connect(primary!))).toBeGreaterThanOrEqual(acknowledged);
  const log = await guest.run('journalctl -b -t kvasir');
  expect(log).toContain('Ready to accept connections');
  expect(log).not.toContain(WRITES_LOST);
});
