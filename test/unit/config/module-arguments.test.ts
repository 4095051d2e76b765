import { expect, test } from 'vitest';
import { Config } from '../../../src/config/config.js';
import { loadConfig, parseArguments } from '../../../src/config/file.js';
import { rewrittenText } from '../../../src/config/rewrite.js';

const SERIES = 'loadmodule redistimeseries.so NUM_THREADS 2 duplicate_policy LAST RETENTION_POLICY 9\n';

function load(text: string): Config {
  const config = new Config();
  loadConfig(
    config,
    { arguments: parseArguments(['-']), readStdin: () => text },
    { renameCommand: () => null, user: () => null, role: () => null },
  );
  return config;
}

test("a module's arguments set parameters, unless those have their own lines", () => {
  const config = load(
    `ts-retention-policy 5\n${SERIES}loadmodule redisbloom.so INITIAL_SIZE 400 ERROR_RATE 0.004`,
  );
  const names = [
    'ts-duplicate-policy',
    'ts-retention-policy',
    'bf.bloom-capacity',
    'bf.bloom-fp-rate',
  ] as const;
  expect(names.map((name) => config.text(name))).toEqual(['last', '5', '400', '0.004']);
});

test.each(['RETENTION_POLICY', 'RETENTION_POLICY soon'])('%s is refused', (words) => {
  expect(() => load(`loadmodule redistimeseries.so ${words}`)).toThrow('ts-retention-policy');
});

test('CONFIG REWRITE keeps a return to the default', () => {
  const config = load(SERIES);
  config.assign('ts-retention-policy', '0');
  expect(load(rewrittenText(config, SERIES, { users: () => [] })).text('ts-retention-policy')).toBe('0');
});
