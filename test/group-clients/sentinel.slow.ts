/** A group and Valkey's Sentinels go through the same faults, and must give the same replies and events. */
import { Redis } from 'ioredis';
import { expect, onTestFinished, test } from 'vitest';
import { NAME } from '../support/group.js';
import { RespClient, type RespValue } from '../support/resp-client.js';
import { ask, atRest, fieldsOf, type Host, infoOf, startKvasirHosts, startValkeyHosts } from './hosts.js';

/** Times, offsets and counters, of which only the form is compared. */
const MEASURED = /^last-|-time$|-epoch$|^(info-refresh|link-pending-commands|slave-repl-offset)$/;
/** Of a server that is down, Sentinel repeats its last INFO, or has placeholders after a switch. */
const FROM_INFO = /^(runid|master-(link-status|host|port)|slave-priority)$/;
/** The steps by which Sentinels elect one of them, and by which that one reconfigures the servers. A group has none. */
const PROCEDURE =
  /^.(try-failover|vote-for-leader|elected-leader|failover-|selected-slave|promoted-slave|slave-reconf-|config-update-from|convert-to-slave|role-change)/;

const QUERIES = [
  'PING',
  'ROLE',
  'INFO sentinel',
  'SENTINEL MYID',
  'SENTINEL MASTERS',
  'SENTINEL PRIMARIES',
  'SENTINEL FAILOVER other',
  ...'MASTER PRIMARY REPLICAS SLAVES SENTINELS CKQUORUM GET-MASTER-ADDR-BY-NAME GET-PRIMARY-ADDR-BY-NAME'
    .split(' ')
    .flatMap((name) => [`SENTINEL ${name} ${NAME}`, `SENTINEL ${name} other`, `SENTINEL ${name}`]),
];

/** Records what the Sentinel of one host says, with names in place of ports and IDs. */
class Observer {
  readonly steps: Record<string, { replies: Record<string, unknown>; events: string[] }> = {};
  readonly #names = new Map<string, string>();
  #events: string[] = [];
  #subscriber: Redis | undefined;

  constructor(private readonly host: Host) {
    onTestFinished(() => this.unsubscribe());
  }

  async subscribe() {
    this.#subscriber = new Redis({ ...this.host.sentinel, enableReadyCheck: false });
    this.#subscriber.on('pmessage', (_, channel, message) => this.#events.push(`${channel} ${message}`));
    await this.#subscriber.psubscribe('*');
  }

  unsubscribe() {
    this.#subscriber?.disconnect();
    this.#subscriber = undefined;
  }

  async record(step: string, running: readonly Host[]) {
    for (const { server, sentinel } of running) {
      this.#names.set(`${server.port}`, 'PORT').set(`${sentinel.port}`, 'SENTINEL-PORT');
      this.#names.set(`${await ask(sentinel, 'SENTINEL', 'MYID')}`, `ID(${server.host})`);
      this.#names.set((await infoOf(server)).run_id!, `RUN-ID(${server.host}, ${step})`);
    }
    const replies: Record<string, unknown> = {};
    const client = await RespClient.connect({ ...this.host.sentinel, statuses: true });
    for (const protocol of [2, 3]) {
      await client.send('HELLO', protocol);
      for (const query of QUERIES)
        replies[`RESP${protocol} ${query}`] = this.#normalize(await client.send(...query.split(' ')));
    }
    client.close();
    await this.#subscriber?.ping();
    this.steps[step] = { replies, events: lasting(this.#events.splice(0).map((text) => this.#named(text))) };
  }

  #named(text: string): string {
    return text.replace(/\w+/g, (word) => this.#names.get(word) ?? word);
  }

  #normalize(reply: RespValue): unknown {
    if (typeof reply === 'string') return this.#named(reply);
    if (reply instanceof Map) return { map: this.#instance([...reply].flat()) };
    if (!Array.isArray(reply)) return `${reply?.constructor.name} ${this.#named(JSON.stringify(reply))}`;
    if (reply[0] === 'name') return this.#instance(reply);
    const items = reply.map((item) => this.#normalize(item));
    return typeof reply[0] === 'string'
      ? items
      : items.sort((a, b) => JSON.stringify(a).localeCompare(JSON.stringify(b)));
  }

  #instance(words: RespValue[]): string[] {
    const fields = fieldsOf(words);
    return Object.entries(fields).map(([name, value]) => {
      if (MEASURED.test(name)) return `${name} ${value.replace(/^\d+$/, 'N')}`;
      // Sentinel sometimes keeps another one's vote on the former primary.
      if (name === 'flags') return `${name} ${value.replace(',master_down', '')}`;
      if (name === 'voted-leader') return `${name} ${value.replace(/^[0-9a-f]{40}$/, '?')}`;
      return FROM_INFO.test(name) && fields.flags!.includes('s_down,slave')
        ? name
        : `${name} ${this.#named(value)}`;
    });
  }
}

/** Leaves out what depends on timing: the order, repeated elections, and a replica that is down only within the step. */
function lasting(events: readonly string[]): string[] {
  const kept = new Set<string>();
  for (const event of events.filter((one) => !PROCEDURE.test(one))) {
    if (event.startsWith('-sdown slave') && kept.delete(event.replace('-', '+'))) continue;
    // The loss of a Sentinel may be noticed before or after the switch.
    kept.add(
      event.replace(/^(\+new-epoch) \d+$/, '$1 N').replace(/^(\+sdown sentinel .* @ \w+) \S+/, '$1 IP'),
    );
  }
  return [...kept].sort();
}

async function observe(hosts: Host[]) {
  const [a, b, c] = hosts as [Host, Host, Host];
  const observer = new Observer(c);
  const record = async (step: string, primary: Host, running = hosts) => {
    await expect.poll(async () => (await atRest(running)).server.host).toBe(primary.server.host);
    await observer.record(step, running);
  };
  // The observer does not lead these: the leader of a coordinated failover publishes -sdown for a primary that was never down.
  const switchOver = () =>
    expect.poll(() => ask(a.sentinel, 'SENTINEL', 'FAILOVER', NAME, 'COORDINATED')).toBe('OK');

  if ((await atRest(hosts)) !== a) await switchOver();
  await record('start', a);
  await observer.subscribe();
  await switchOver();
  await record('switchover', b);
  await b.kill();
  await record('crash', a, [a, c]);
  await b.start();
  await record('former primary back', a);
  await b.kill();
  await record('replica down', a, [a, c]);
  await b.start();
  await record('replica back', a);

  observer.unsubscribe();
  await Promise.all(hosts.map((host) => host.kill()));
  await Promise.all(hosts.map((host) => host.start()));
  // A group elects its primary anew.
  if ((await atRest(hosts)) !== a) await switchOver();
  await record('restart of all', a);
  await ask(b.server, 'CONFIG', 'SET', 'replica-announced', 'no');
  await expect.poll(() => ask(c.sentinel, 'SENTINEL', 'REPLICAS', NAME)).toHaveLength(1);
  await observer.record('replica not announced', hosts);
  return observer.steps;
}

test("a group's replies and events are those of Valkey's Sentinel", async () => {
  const [ours, theirs] = await Promise.all([
    startKvasirHosts().then(observe),
    startValkeyHosts().then(observe),
  ]);
  // Sentinel counts only Sentinels. A group knows that it would lose another voter with its primary.
  for (const step of ['crash', 'replica down'])
    for (const protocol of [2, 3])
      theirs[step]!.replies[`RESP${protocol} SENTINEL CKQUORUM ${NAME}`] =
        expect.stringMatching(/NOQUORUM.* 1 of 3 voters/);
  // The leading Sentinel may lose its quorum when the others switch before it does.
  theirs.crash!.events = theirs.crash!.events.filter((event) => !event.startsWith('-odown'));
  // Sentinel forgets the run IDs at a switch, so it misses this restart.
  theirs['former primary back']!.events.unshift(expect.stringMatching(/^\+reboot slave/));
  expect(theirs.crash!.events).toContainEqual(expect.stringMatching(/^\+switch-master/));
  expect(ours).toEqual(theirs);
});
