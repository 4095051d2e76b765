import type { Dataset } from '../load/dataset.js';
import type { CommandTimeScenario } from './types.js';

const BITMAPS = [
  { label: '64k', text: '64 KB', bytes: 64 << 10, calls: 50_000 },
  { label: '1m', text: '1 MB', bytes: 1 << 20, calls: 10_000 },
  { label: '256m', text: '256 MB', bytes: 256 << 20, calls: 50 },
];
/** Kernel sets that are measured on request, where the processor has them. */
const OTHER_SETS = { avx512bw: 'AVX-512 BW', neon: 'NEON' };
export const HLLS = Array.from({ length: 10 }, (_, i) => `visitors:${i}`);
/** Elements per HyperLogLog: enough for the dense encoding. */
const VISITORS = 100_000;

export function simdDataset(): Dataset {
  const add = HLLS.flatMap((key, i) => [
    ...(i === 0 ? [] : [';']),
    'PFADD',
    key,
    ...Array.from({ length: 20 }, () => 'visitor:__rand_int__'),
  ]);
  return {
    name: 'bitmaps and HyperLogLogs',
    keys: BITMAPS.length + HLLS.length,
    steps: [
      ...BITMAPS.map(({ label, bytes }) => ({
        send: ['SET', `bits:${label}`, '__data__'],
        requests: 1,
        keyspace: 1,
        valueSize: bytes,
      })),
      { send: add, requests: VISITORS / 20, keyspace: 1_000_000_000, valueSize: 0 },
    ],
  };
}

/**
 * Commands dominated by a loop over bytes, measured with Kvasir's fastest SIMD kernels and with AVX2, which
 * Valkey uses. PFCOUNT of one key answers from its cache, so a SETBIT first marks the cache as stale (the top
 * bit of the header's last byte).
 */
export function commandTimeScenarios(): CommandTimeScenario[] {
  const data = simdDataset();
  const list = [
    ...BITMAPS.map(({ label, text, calls }) => ({
      name: `bitcount-${label}`,
      title: `BITCOUNT of ${text}`,
      command: 'bitcount',
      send: ['BITCOUNT', `bits:${label}`],
      calls,
    })),
    {
      name: 'pfcount-1',
      title: 'PFCOUNT of a dense key, not cached',
      command: 'pfcount',
      send: ['SETBIT', HLLS[0]!, '120', '1', ';', 'PFCOUNT', HLLS[0]!],
      calls: 20_000,
    },
    {
      name: 'pfcount-3',
      title: 'PFCOUNT of 3 dense keys',
      command: 'pfcount',
      send: ['PFCOUNT', ...HLLS.slice(0, 3)],
      calls: 20_000,
    },
    {
      name: 'pfcount-10',
      title: 'PFCOUNT of 10 dense keys',
      command: 'pfcount',
      send: ['PFCOUNT', ...HLLS],
      calls: 20_000,
    },
    {
      name: 'pfmerge-10',
      title: 'PFMERGE of 10 dense keys',
      command: 'pfmerge',
      send: ['PFMERGE', 'visitors', ...HLLS],
      calls: 20_000,
    },
  ];
  const sets = [
    {
      kernels: 'auto',
      suffix: '',
      section: 'Time inside the command',
    },
    {
      kernels: 'avx2',
      suffix: '-avx2',
      section: 'Time inside the command, Kvasir with AVX2',
    },
    {
      kernels: 'sse4.2',
      suffix: '-sse42',
      section: 'Time inside the command, Kvasir with SSE4.2',
    },
    ...Object.entries(OTHER_SETS).map(([kernels, title]) => ({
      kernels,
      suffix: `-${kernels}`,
      section: `Time inside the command, Kvasir with ${title}`,
    })),
  ];
  return sets.flatMap(({ kernels, suffix, section }) =>
    list.map(
      ({ name, title, command, send, calls }): CommandTimeScenario => ({
        kind: 'command',
        name: name + suffix,
        section,
        title,
        standard: !(kernels in OTHER_SETS),
        command,
        work: { send, keyspace: 1, valueSize: 0 },
        calls,
        kernels,
        dataset: data,
        serverArgs: ['--enable-debug-command', 'yes'],
      }),
    ),
  );
}
