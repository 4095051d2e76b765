/** Bloom filters recorded from Redis, with the commands that built them. */
import { readFileSync } from 'node:fs';

interface RecordedFilter {
  readonly create: string[];
  /** The first piece of BF.SCANDUMP after `create`. */
  readonly header: string;
  /** Commands and their RESP3 replies. */
  readonly steps: [args: string[], reply: string][];
  /** The final DUMP, uncompressed. */
  readonly dump: string;
}

/**
 * The replies of Redis 8.8 with RedisBloom (commit b28c2945) to our own inputs. Each filter has a separate
 * key.
 */
export const REDIS_FILTERS: readonly RecordedFilter[] = readFileSync(
  new URL('./bloom-recorded.jsonl', import.meta.url),
  'utf8',
)
  .trim()
  .split('\n')
  .map((line) => JSON.parse(line));
