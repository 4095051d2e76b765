/**
 * Kvasir against Valkey with fixed seeds, and checks of the tester itself: two Valkey servers must show no difference, and one
 * damaged reply must be found. For a run of a million commands, use differential/run.ts.
 */
import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { findValkeyServer } from '../../scripts/peers.js';
import { CAN_COMPRESS, FORCED_COMPRESSION } from '../support/compression.js';
import { FORCED_TIER } from '../support/tier.js';
import { type Difference, run } from './differential/driver.js';
import { groups } from './differential/grammar/index.js';
import type { Group } from './differential/grammar/pattern.js';
import type { Sides } from './differential/pair.js';
import { CorruptingProxy } from './differential/proxy.js';
import { fuzzProtocol } from './differential/raw.js';
import { describe as describeDifference, listing } from './differential/report.js';
import { Server } from './differential/servers.js';
import { shrink } from './differential/shrink.js';

const valkey = findValkeyServer();
const kvasir = resolve('bin/kvasir-server');
const kvasirBuilt = existsSync(kvasir) && existsSync(resolve('dist'));

const SEEDS = [1, 2, 3];
const COMMANDS = 10_000;
const SESSIONS = 100;

const findings = (differences: readonly Difference[]): string =>
  differences.map(describeDifference).join('\n\n');

describe.skipIf(valkey === undefined)('the differential tester', () => {
  let reference: Server;
  let twin: Server;
  let sides: Sides;

  beforeAll(async () => {
    [reference, twin] = await Promise.all([Server.start(valkey!), Server.start(valkey!)]);
    sides = { subject: twin.endpoint, reference: reference.endpoint };
  });
  afterAll(async () => {
    await twin?.stop();
    await reference?.stop();
  });

  it('finds no difference between two Valkeys', async () => {
    const result = await run(sides, { seed: 1, commands: COMMANDS, groups });
    expect(findings(result.differences)).toBe('');
    expect(result.commands).toBeGreaterThanOrEqual(COMMANDS);
    expect([...result.notBuilt.keys()]).toEqual([]);
  });

  it('finds no difference between the protocols of two Valkeys', async () => {
    const result = await fuzzProtocol(sides, 1, SESSIONS);
    expect(result.differences).toEqual([]);
    expect(result.sessions).toBe(SESSIONS);
  });

  /**
   * Only GETs of one key with a fixed value, so that the corrupted reply below can cause only one difference.
   */
  const readers: Group = {
    name: 'readers',
    weight: 1,
    entries: [
      { weight: 3, generate: () => [{ args: ['PING'] }] },
      { weight: 1, generate: () => [{ args: ['SET', 'k0', 'seventeen letters'] }] },
      { weight: 1, generate: () => [{ args: ['GET', 'k0'] }] },
    ],
  };

  it.each([
    [
      'changes one byte',
      (chunk: Buffer) => Buffer.from(chunk.toString('latin1').replace('letters', 'lettars'), 'latin1'),
    ],
    [
      'answers an error',
      (chunk: Buffer) =>
        Buffer.from(chunk.toString('latin1').replace('$17\r\nseventeen letters', '-ERR'), 'latin1'),
    ],
    [
      'breaks the framing',
      (chunk: Buffer) => Buffer.from(chunk.toString('latin1').replace('$17\r\nsev', '@17\r\nsev'), 'latin1'),
    ],
    [
      'loses a reply',
      (chunk: Buffer) =>
        Buffer.from(chunk.toString('latin1').replace('$17\r\nseventeen letters\r\n', ''), 'latin1'),
    ],
    ['closes the connection', (chunk: Buffer) => (chunk.includes('seventeen') ? null : chunk)],
  ])('catches a server that %s, and shrinks it', async (_what, alter) => {
    const proxy = await CorruptingProxy.start(twin.endpoint, alter);
    try {
      const damaged = { subject: proxy.endpoint, reference: reference.endpoint };
      const result = await run(damaged, { seed: 7, commands: COMMANDS, groups: [readers], patience: 500 });
      expect(result.differences).toHaveLength(1);
      const shrunk = await shrink(damaged, result.differences[0]!, 500);
      const last = listing(shrunk!.history).map((line) => line.slice('[0] '.length));
      expect(last[0]).toBe('SET k0 "seventeen letters"');
      expect(last[1]).toBe('GET k0');
    } finally {
      await proxy.stop();
    }
  });

  it('catches a protocol error with another text', async () => {
    const proxy = await CorruptingProxy.start(twin.endpoint, (chunk) =>
      Buffer.from(chunk.toString('latin1').replace('unbalanced', 'UNBALANCED'), 'latin1'),
    );
    try {
      const result = await fuzzProtocol({ subject: proxy.endpoint, reference: reference.endpoint }, 1, 2_000);
      expect(result.differences).toHaveLength(1);
      expect(result.differences[0]).toContain('UNBALANCED');
    } finally {
      await proxy.stop();
    }
  });
});

describe.skipIf(valkey === undefined || !kvasirBuilt)('Kvasir compared with Valkey', () => {
  let reference: Server;
  let subject: Server;
  let sides: Sides;

  beforeAll(async () => {
    [reference, subject] = await Promise.all([Server.start(valkey!), Server.start(kvasir)]);
    sides = { subject: subject.endpoint, reference: reference.endpoint };
  });
  afterAll(async () => {
    await subject?.stop();
    await reference?.stop();
  });

  it.each(SEEDS)('gives the same replies to random commands, seed %i', async (seed) => {
    const result = await run(sides, { seed, commands: COMMANDS, groups });
    expect(findings(result.differences)).toBe('');
  });

  it.for([
    ['in a tier', FORCED_TIER],
    ['compressed', FORCED_COMPRESSION],
  ] as const)('gives the same replies with all raw strings %s', async ([, options], { skip }) => {
    skip(options === FORCED_COMPRESSION && !CAN_COMPRESS);
    // The shared reference keeps the parameters that earlier runs have set.
    const [forced, fresh] = await Promise.all([Server.start(kvasir, options), Server.start(valkey!)]);
    try {
      const result = await run(
        { subject: forced.endpoint, reference: fresh.endpoint },
        { seed: 4, commands: 2 * COMMANDS, groups },
      );
      expect(findings(result.differences)).toBe('');
    } finally {
      await forced.stop();
      await fresh.stop();
    }
  });

  it.each(SEEDS)('gives the same replies to malformed input, seed %i', async (seed) => {
    const result = await fuzzProtocol(sides, seed, SESSIONS);
    expect(result.differences.join('\n\n')).toBe('');
  });
});
