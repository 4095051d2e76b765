/** Which placements the tools refuse. A node is written as zone/machine, or as its machine alone. */
import { expect, test } from 'vitest';
import { describeExposures } from '../../../src/client/cluster/exposures.js';

const sites = (text) =>
  text.split(' ').map((one) => ({ zone: one.split('/').at(-2) ?? '', machine: one.split('/').at(-1) }));

test.each([
  ['a b c', 'a b c', 'a b', [], []],
  ['a a a', 'a a a', 'a a', [], []],
  ['a a a b b c', 'a a a b b', 'a b', [/machine a would leave no majority/], []],
  ['a a b', 'a a b', 'a b', [], [/machine a .* takes three/]],
  ['a a b c', 'a b c', 'a a', [/machine a would take every copy/], []],
  ['x/a x/b y/a z/a', 'x/a x/b y/a', 'x/a x/b', [/zone x would leave/, /zone x would take/], []],
  ['a b', 'a', 'a b', [], []],
])('nodes on %s, voters on %s and copies on %s', (all, voters, copies, errors, warnings) => {
  const shards = [{ name: 'the data', copies: sites(copies), remedy: '' }];
  expect(describeExposures({ all: sites(all), voters: sites(voters), shards })).toEqual({
    errors: errors.map((one) => expect.stringMatching(one)),
    warnings: warnings.map((one) => expect.stringMatching(one)),
  });
});
