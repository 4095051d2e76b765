/** The timed parts of --tier. */
import { sampleOf } from '../../load/generator.js';
import { sampleRounds } from '../../load/rounds.js';
import type { ModeSettings } from '../../options.js';
import { printRow, significant } from '../../report/format.js';
import type { Sample } from '../../report/results.js';
import { median, medianSample, valuesOf } from '../../report/stats.js';
import { type Better, type Rounds, ratioCell } from '../../report/verdict.js';
import type { BenchServer } from '../../servers/server.js';
import { type Side, start, untilSaveEnds, writeAll } from './servers.js';

export const DISTRIBUTIONS = { uniform: '--zipf 0', Zipf: '--zipf 0.99' } as const;
export const HOT_SHARE = 0.01;
export const [HOT_RATE, COLD_RATE] = [1000, 2000];
const COLD_CLIENTS = { pooled: '--clients 32', multiplexed: '--clients 1 --pipeline 1000' };
const SCRIPTED_GET = ['EVAL_RO', "return redis.call('GET', KEYS[1])", '1', 'key:__rand_int__'];

/** Servers with the same data. All but the measured one are paused. */
export class Comparison {
  readonly rows: Record<string, string>[] = [];
  readonly #servers: BenchServer[] = [];
  /** Each run has its own, or it would read the keys that the last one has cached. */
  #seed = 1;

  /** `sides` begins with the tier, and ends with Kvasir in memory. */
  constructor(
    private readonly settings: ModeSettings,
    private readonly sides: readonly Side[],
    private readonly share: number,
  ) {}

  async fill(): Promise<void> {
    for (const side of this.sides) {
      const server = await start(this.settings, side);
      this.#servers.push(server);
      await writeAll(this.settings, server);
      server.pause();
    }
  }

  close(): void {
    for (const server of this.#servers) server.kill();
  }

  async reads(distribution: keyof typeof DISTRIBUTIONS): Promise<Sample[]> {
    const keys = `--keyspace ${this.settings.keys} ${DISTRIBUTIONS[distribution]}`;
    await this.#warmUp(keys, this.share * (distribution === 'Zipf' ? 4 : 1));
    return this.#rate(`GET, ${distribution}, memory for ${100 * this.share} %`, `${keys} --clients 32`);
  }

  async pipeline(): Promise<void> {
    await this.#rate(
      'GET, uniform, one pipeline of 64',
      `--keyspace ${this.settings.keys} --clients 1 --pipeline 64`,
    );
  }

  async scripts(): Promise<void> {
    await this.#rate(
      'GET in a script, uniform',
      `--keyspace ${this.settings.keys} --clients 32`,
      SCRIPTED_GET,
    );
  }

  async hot(): Promise<void> {
    await this.#warmUp(this.#hotKeys, 10 * HOT_SHARE);
    for (const mix of ['get', 'set'])
      for (const depth of [1, 16])
        await this.#rate(
          `Hot ${mix.toUpperCase()}, pipelines of ${depth}`,
          `${this.#hotKeys} --mix ${mix} --clients 32 --pipeline ${depth}`,
        );
  }

  async latency(): Promise<void> {
    for (const saves of [false, true]) {
      for (const [name, clients] of Object.entries(COLD_CLIENTS)) {
        const samples = await this.#measure((server) => this.#hotBesideCold(server, clients, saves));
        const title = `Hot client beside ${name} cold reads${saves ? ', in a save' : ''}: p99 in µs`;
        this.#addRow(
          title,
          'lower',
          samples.map((rounds) => valuesOf(rounds, 'p99Us')),
        );
      }
    }
  }

  /** Ends the servers. Kvrocks neither writes nor loads a copy of its data, so it is left out. */
  async save(): Promise<void> {
    const times: ({ save: number; restart: number } | null)[] = [];
    for (const [i, side] of this.sides.entries())
      times.push(side.program.id === 'kvasir' ? await this.#saveAndRestart(this.#servers[i]!, side) : null);
    this.#addRow(
      'BGSAVE: seconds',
      'lower',
      times.map((ms) => (ms ? [ms.save / 1000] : [])),
    );
    this.#addRow(
      'Restart: seconds',
      'lower',
      times.map((ms) => (ms ? [ms.restart / 1000] : [])),
    );
  }

  async #saveAndRestart(server: BenchServer, side: Side): Promise<{ save: number; restart: number }> {
    server.resume();
    const began = performance.now();
    await server.client.command('BGSAVE');
    await untilSaveEnds(server);
    const save = performance.now() - began;
    const again = await start(this.settings, side, await server.stop());
    const keys = Number(await again.client.command('DBSIZE'));
    again.kill();
    if (keys !== this.settings.keys) throw new Error(`${side.name} has ${keys} keys after a restart`);
    return { save, restart: again.firstReplyMs };
  }

  async #hotBesideCold(server: BenchServer, coldClients: string, saves: boolean): Promise<Sample> {
    const { keys } = this.settings;
    await this.#run(server, `${this.#hotKeys} --sequential --requests ${Math.ceil(keys * HOT_SHARE)}`);
    if (saves) await server.client.command('BGSAVE');
    const paced = `${this.#duration} --leave-cpu --rate`;
    const [hot] = await Promise.all([
      this.#run(server, `${this.#hotKeys} --clients 1 --pipeline 1000 ${paced} ${HOT_RATE}`),
      this.#run(server, `--keyspace ${keys} ${coldClients} ${paced} ${COLD_RATE}`),
    ]);
    // It is refused if the save has ended.
    if (saves && server.program.id === 'kvasir')
      await server.client.command('BGSAVE', 'CANCEL').catch(() => {});
    await untilSaveEnds(server);
    return hot;
  }

  get #hotKeys(): string {
    return `--keyspace ${Math.ceil(this.settings.keys * HOT_SHARE)}`;
  }

  get #duration(): string {
    return `--seconds ${this.settings.seconds} --warmup ${this.settings.warmup}`;
  }

  async #run(server: BenchServer, options: string, command?: readonly string[]): Promise<Sample> {
    const { own, valueSize } = this.settings;
    const args = `${options} --value-size ${valueSize} --seed ${this.#seed++} --drain 60`.split(' ');
    return sampleOf(await own.invoke(server, command ? [...args, '--', ...command] : args));
  }

  async #warmUp(keys: string, readsPerKey: number): Promise<void> {
    const requests = Math.ceil(this.settings.keys * readsPerKey);
    await this.#measure(
      (server) => this.#run(server, `${keys} --clients 32 --pipeline 8 --requests ${requests}`),
      1,
    );
  }

  #measure(
    run: (server: BenchServer) => Promise<Sample>,
    rounds = this.settings.rounds,
  ): Promise<Sample[][]> {
    return sampleRounds(this.#servers, rounds, async (server) => {
      server.resume();
      const sample = await run(server);
      server.pause();
      return sample;
    });
  }

  async #rate(title: string, options: string, command?: readonly string[]): Promise<Sample[]> {
    const samples = await this.#measure((server) =>
      this.#run(server, `${options} ${this.#duration}`, command),
    );
    this.#addRow(
      `${title}: k req/s`,
      'higher',
      samples.map((rounds) => rounds.map(({ throughput }) => throughput! / 1000)),
    );
    this.#addRow(
      `${title}: p99 in µs`,
      'lower',
      samples.map((rounds) => valuesOf(rounds, 'p99Us')),
    );
    return samples.map(medianSample);
  }

  /** `figures` has the rounds of each side, and none for a side that is left out. */
  #addRow(title: string, better: Better, figures: readonly Rounds[]): void {
    const peer = figures[this.sides.findIndex(({ program }) => program.id === 'kvrocks')] ?? [];
    const medians = figures.map((rounds) => significant(rounds.length > 0 ? median(rounds) : null));
    const row = {
      Load: title,
      ...Object.fromEntries(this.sides.map(({ name }, i) => [name, medians[i]!])),
      'Tier ÷ Kvrocks': ratioCell(better, figures[0]!, peer),
      'Tier ÷ memory': ratioCell(better, figures[0]!, figures.at(-1)!),
    };
    printRow(row);
    this.rows.push(row);
  }
}
