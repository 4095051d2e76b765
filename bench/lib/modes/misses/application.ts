/** A generated web application, whose kinds of keys share one cache. Every server gets the same requests. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { RespClient } from '../../servers/resp.js';
import { uniform } from './traces.js';

export const APPLICATION = {
  pages: 12_000,
  tags: 200,
  visitors: 1000,
  users: 8000,
  requestsPerS: 1000,
} as const;
export const KINDS = ['pages', 'sessions', 'limiters', 'hashes', 'jobs'] as const;
const BATCH = 50;
const REQUESTS_PER_VISIT = 10;
const BATCHES_PER_PURGE = 20;
const QUEUED_JOBS = 500;
const PURGE = `local pages = redis.call('SMEMBERS', KEYS[1])
  redis.call('DEL', KEYS[1], unpack(pages))
  return table.concat(pages, ' ')`;

type Kind = (typeof KINDS)[number];

export interface ApplicationOutcome {
  /** The accesses that did not find what the application had stored, in percent of all of that kind. */
  readonly misses: Record<Kind, number>;
  /** The percentage of the cached pages that a purge of all tags leaves. */
  readonly stalePages: number;
}

interface Access {
  readonly kind: Kind;
  readonly command: string[];
  readonly isMissing: (reply: string) => boolean;
  readonly refill: string[][];
}

const isZero = (reply: string): boolean => reply === '0';

export class Application {
  readonly #random = uniform(1);
  /** Log-normal, with a median of 2 KB. */
  readonly #pageSizes = Array.from({ length: APPLICATION.pages }, () => {
    const normal = Math.sqrt(-2 * Math.log(1 - this.#random())) * Math.cos(2 * Math.PI * this.#random());
    return Math.round(Math.min(2e6, Math.max(100, 2000 * Math.exp(1.8 * normal))));
  });
  readonly #visitors = Array.from({ length: APPLICATION.visitors }, (_, i) => i);
  readonly #stored = new Set<string>();
  #requests = 0;

  constructor(private readonly client: RespClient) {}

  async run(seconds: number): Promise<ApplicationOutcome> {
    const misses = { pages: 0, sessions: 0, limiters: 0, hashes: 0, jobs: 0 };
    const total = seconds * APPLICATION.requestsPerS;
    for (let batch = 1, began = performance.now(); this.#requests < total; batch++) {
      const accesses = Array.from({ length: BATCH }, () => this.#request()).flat();
      const replies = await this.client.pipeline(accesses.map(({ command }) => command));
      const missed = new Map(
        accesses
          .filter((access, i) => access.isMissing(replies[i]!))
          .map((access) => [access.command[1]!, access]),
      );
      for (const [key, { kind }] of missed) {
        if (this.#stored.has(key)) misses[kind] += 100 / total;
        this.#stored.add(key);
      }
      const refills = [...missed.values()].flatMap(({ refill }) => refill);
      await this.client.pipeline([...refills, ['LTRIM', 'jobs', `-${QUEUED_JOBS}`, '-1']]);
      if (batch % BATCHES_PER_PURGE === 0) await this.#purge(this.#below(APPLICATION.tags));
      await sleep(
        Math.max(0, began + (1000 * this.#requests) / APPLICATION.requestsPerS - performance.now()),
      );
    }
    return { misses, stalePages: await this.#countStalePages() };
  }

  #below(count: number): number {
    return Math.floor(this.#random() * count);
  }

  /** About Zipf's distribution with an exponent of 0.8. */
  #popular(count: number): number {
    return Math.floor(this.#random() ** 5 * count);
  }

  #request(): Access[] {
    const [number, place] = [this.#popular(APPLICATION.pages), this.#below(APPLICATION.visitors)];
    if (++this.#requests % REQUESTS_PER_VISIT === 0)
      this.#visitors[place] = APPLICATION.visitors + this.#requests;
    const [page, user] = [`page:${number}`, `user:${this.#popular(APPLICATION.users)}`];
    const [session, limiter] = [`session:${this.#visitors[place]}`, `limit:${this.#visitors[place]}`];
    const isFirst = (reply: string): boolean => reply === '1';
    return [
      {
        kind: 'pages',
        command: ['GETRANGE', page, '-1', '-1'],
        isMissing: (reply) => reply !== 'x',
        refill: [
          ['SETRANGE', page, `${this.#pageSizes[number]! - 1}`, 'x'],
          ['SADD', `tag:${number % APPLICATION.tags}`, page],
        ],
      },
      {
        kind: 'sessions',
        command: ['EXPIRE', session, '3600'],
        isMissing: isZero,
        refill: [['SETEX', session, '3600', 's'.repeat(200)]],
      },
      {
        kind: 'limiters',
        command: ['INCR', limiter],
        isMissing: isFirst,
        refill: [['EXPIRE', limiter, '3600']],
      },
      {
        kind: 'hashes',
        command: ['HSTRLEN', user, 'profile'],
        isMissing: isZero,
        refill: [['HSET', user, 'name', user, 'profile', 'p'.repeat(600)]],
      },
      { kind: 'jobs', command: ['RPUSH', 'jobs', 'j'.repeat(100)], isMissing: isFirst, refill: [] },
    ];
  }

  async #purge(tag: number): Promise<void> {
    for (const page of (await this.client.command('EVAL', PURGE, '1', `tag:${tag}`)).split(' '))
      this.#stored.delete(page);
  }

  async #countStalePages(): Promise<number> {
    const count = async () =>
      Number(await this.client.command('EVAL', "return #redis.call('KEYS', 'page:*')", '0'));
    await this.client.command('CONFIG', 'SET', 'maxmemory-policy', 'noeviction');
    const cached = await count();
    for (let tag = 0; tag < APPLICATION.tags; tag++) await this.#purge(tag);
    return (100 * (await count())) / cached;
  }
}
