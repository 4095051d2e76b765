/**
 * Replays the recorded replies of Valkey 9.1.2 with valkey-json (commit 5e2f9fd) to commands of
 * `differential/grammar/json.ts`. Each line of the recording is a command and its RESP2 reply. For an error,
 * only its class is recorded. The differences in docs/reference/json.md are left out.
 */
import { readFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { type RunningKvasir, startKvasir } from '../../support/kvasir.js';
import { run } from '../../support/moving.js';
import { type RespClient, RespError } from '../../support/resp-client.js';

const DOCUMENT = '{"b":[1,-2.50,1e2,"\\u001F\\n"],"a":{"t":true,"n":null},"big":9223372036854775807}';
const RECORDED_DUMP =
  '078145e25238df912c030540507b2262223a5b312c2d322e35302c3165322c225c75303031465c6e225d2c2261223a7b2274' +
  '223a747275652c226e223a6e756c6c7d2c22626967223a393232333337323033363835343737353830377d00500051e9d643ce56dbc9';
const RECORDED_DIGEST = '7edefa61663303801c276467f75d193641a225fd';

let server: RunningKvasir;
let client: RespClient;

beforeAll(async () => {
  server = await startKvasir(['--enable-debug-command', 'yes', '--rdbcompression', 'no']);
  client = await server.connect();
});
afterAll(() => server.kill());

test('replies', async () => {
  const lines = readFileSync(new URL('./json-recorded.jsonl', import.meta.url), 'utf8')
    .trim()
    .split('\n');
  expect(lines.length).toBeGreaterThan(1000);
  for (const line of lines) {
    const [args, expected] = JSON.parse(line) as [string[], string];
    const reply = (await client.raw(...args)).toString('latin1');
    expect(reply.startsWith('-') ? reply.split(' ')[0] : reply, args.join(' ')).toBe(expected);
  }
});

test('a dump loads and is written the same way', async () => {
  const payload = Buffer.from(RECORDED_DUMP, 'hex').toString('latin1');
  const replies = await run(
    client,
    ['RESTORE', 'k', 0, payload],
    'JSON.GET k',
    'DUMP k',
    'DEBUG DIGEST-VALUE k',
  );
  expect(replies).toEqual(['OK', DOCUMENT, payload, [RECORDED_DIGEST]]);
});

/** These payloads are assembled here from the formats' descriptions. */
test('other encoding versions load, and damaged or unknown ones are refused', async () => {
  await run(client, 'DEBUG SET-SKIP-CHECKSUM-VALIDATION 1');
  const restore = async (version: string, parts: string) => {
    const payload = Buffer.from(
      `078145e25238df912c${version}${parts}000e00${'00'.repeat(8)}`.replaceAll(' ', ''),
      'hex',
    );
    const reply = await client.send('RESTORE', 'r', 0, payload, 'REPLACE');
    return reply instanceof RespError ? reply.message : client.send('JSON.GET', 'r');
  };
  expect(await restore('04', '050d a2 6162 f94100 6161 d84d42feff')).toBe('{"b":2.5,"a":[-2]}');
  expect(await restore('00', '0220 0201 024080 050161 024040 0202 0208 0207 0201')).toBe('{"a":[7,null]}');
  expect(await restore('03', '0502 5b31')).toMatch(/Bad data format/);
  expect(await restore('03', '0501 31 0201')).toMatch(/Bad data format/);
  expect(await restore('04', '0502 8201')).toMatch(/Bad data format/);
  expect(await restore('05', '0501 31')).toMatch(/'ReJSON-RL', encoding version 5/);
});
