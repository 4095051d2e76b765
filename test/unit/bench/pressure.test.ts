import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { expect, it, onTestFinished, vi } from 'vitest';
import { Trials } from '../../../bench/lib/load/trials.js';
import { cliffRow } from '../../../bench/lib/modes/cliffs/main.js';
import { THRESHOLDS } from '../../../bench/lib/modes/cliffs/thresholds.js';
import { plot, tableRow } from '../../../bench/lib/modes/pressure/report.js';
import { RetryingClient } from '../../../bench/lib/modes/pressure/retrying-client.js';
import { createTimeline, goodput, recoveryMs } from '../../../bench/lib/modes/pressure/timeline.js';
import { EMPTY_SAMPLE } from '../../../bench/lib/report/results.js';
import { readPage } from '../../docs/pages.js';

const OUTCOME = {
  goodputPercent: 100,
  longestWaitMs: 2,
  recoveryMs: 0,
  evictedKeys: 0,
  peakMb: 50,
  seconds: 2,
  ownRequests: null,
};

it('does not take a burst of replies for a recovery', () => {
  const timeline = createTimeline();
  timeline.answered.fill(300, 0, 1).fill(150, 20, 40);
  expect(goodput(timeline, 10, 30)).toBe(50);
  expect(recoveryMs(timeline, 0, 25)).toBe(Infinity);
  expect(recoveryMs(timeline, 0, 40)).toBe(1000);
});

it('reports medians, and marks losses beyond noise', () => {
  const ours = [10, 60, 90].map((goodputPercent) => ({
    ...OUTCOME,
    goodputPercent,
    longestWaitMs: 8,
    recoveryMs: Infinity,
  }));
  const results = [
    { name: 'slow', outcomes: [ours, [OUTCOME]] },
    { name: 'broken', outcomes: [[], [OUTCOME]] },
  ];
  expect(results.map(tableRow)).toMatchObject([
    {
      'Goodput, %': '▼ 60 / 100',
      'Longest wait, ms': '8 / 2',
      'Recovery, ms': '▼ over 4000 / 0',
      'Own requests': '',
    },
    { 'Goodput, %': '▼ failed / 100' },
  ]);
  expect(plot(['kvasir', 'valkey'], results)).not.toMatch(/NaN|Infinity|undefined/);
});

it('keeps the other samples when a trial fails', async () => {
  const stderr = vi.spyOn(process.stderr, 'write').mockReturnValue(true);
  onTestFinished(() => stderr.mockRestore());
  const trials = new Trials(
    ['kvasir', 'valkey'].map((id) => ({ id, path: '', version: '' })),
    2,
  );
  const samples = await trials.sample('pause', async ({ id }, round) => {
    if (id === 'kvasir' && round === 0) throw new Error('no effect');
    return round;
  });
  expect(samples).toEqual([[1], [0, 1]]);
  expect(trials.report()).toContain('- `pause` on kvasir, round 1: no effect');
  expect(() => trials.throwIfFailed()).toThrow('1 of the trials');
});

it('reconnects after an error, and gives up on an incomplete reply', async () => {
  let connections = 0;
  const echo = createServer((socket) => {
    connections++;
    socket.on('error', () => {}).pipe(socket);
  }).listen(0, '127.0.0.1');
  onTestFinished(() => void echo.close());
  await once(echo, 'listening');
  const endpoint = { port: (echo.address() as AddressInfo).port, tls: false };
  const client = new RetryingClient(endpoint, 600_000);
  onTestFinished(() => client.close());
  expect(await client.attempt('+OK\r\n')).toBe(true);
  expect(await client.attempt('-OOM\r\n')).toBe(false);
  expect(await client.attempt('$1\r\nx\r\n')).toBe(true);
  expect(connections).toBe(2);
  expect(await new RetryingClient(endpoint, 20).attempt('$1\r\n')).toBe(false);
});

it('divides the rate above a threshold by the rate below it', () => {
  const at = (throughput: number) => ({ ...EMPTY_SAMPLE, throughput, p99Us: 1000 });
  expect(cliffRow(THRESHOLDS[0]!, [[[at(4000), at(1000)]], [[at(2000), at(2000)]]])).toMatchObject({
    'k req/s below': '▲ 4.00 / 2.00',
    'k req/s above': '▼ 1.00 / 2.00',
    Step: '0.250 / 1.00',
  });
});

it('measures the thresholds that the manual gives a row', () => {
  const cells = readPage('docs/internals/thresholds.md').match(/[^|]*`(?= \|$)/gm)!;
  expect(new Set(cells.join().match(/[\w-]+/g))).toEqual(new Set(THRESHOLDS.map(({ name }) => name)));
});
