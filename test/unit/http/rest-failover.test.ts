import { expect, test } from 'vitest';
import { Stopped } from '../../../src/http/pool.js';
import { runAcrossFailover } from '../../../src/http/rest/failover.js';

const NO = '-MASTERDOWN This node of a group does not serve data. See INFO group.\r\n';
const LOOKALIKE = `:1\r\n$${NO.length - 2}\r\n${NO}`;

test.each([
  ['refused commands are repeated', [NO + NO, `:1\r\n${NO}`, ':2\r\n'], 'ab ab b', ':1\r\n:2\r\n'],
  ['no command is repeated after a later one has run', [`${NO}:2\r\n`], 'ab', `${NO}:2\r\n`],
  ['a value is no refusal', [LOOKALIKE], 'ab', LOOKALIKE],
  ['a shutdown does not make the client repeat what has run', [`:1\r\n${NO}`], 'ab b', `:1\r\n${NO}`],
])('%s', async (_name, replies, requests, result) => {
  const sent: string[] = [];
  const outcome = await runAcrossFailover([['a'], ['b']], async (commands) => {
    const reply = replies[sent.push(commands.join('')) - 1];
    if (reply === undefined) throw new Stopped();
    return Buffer.from(reply);
  });
  expect([sent.join(' '), `${outcome}`]).toEqual([requests, result]);
});
