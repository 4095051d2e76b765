import { join } from 'node:path';
import { Readable } from 'node:stream';
import { text } from 'node:stream/consumers';
import { expect, onTestFinished, test, vi } from 'vitest';
import { ReplyReader } from '../../../src/base/reply-reader.js';
import { expandUrl } from '../../../src/cli/access.js';
import { Progress } from '../../../src/cli/report.js';
import { formatReply } from '../../../src/cli/shell/format.js';
import { FRAMES, type Frame } from '../../../src/cli/shell/frame.js';
import { loadHistory, saveToHistory } from '../../../src/cli/shell/history.js';
import type { ShellOptions } from '../../../src/cli/shell/options.js';
import { complete, hintFor } from '../../../src/cli/shell/suggestions.js';
import { extractRdb } from '../../../src/client/rdb-download.js';
import { temporaryDirectory } from '../../support/tool-process.js';

const cut = (bytes: string, size: number) =>
  bytes.match(new RegExp(`.{1,${size}}`, 'gs'))!.map((piece) => Buffer.from(piece, 'latin1'));

test.each([1, 2, 7, 1000])('RESP3 in pieces of %i bytes becomes valid JSON', (size) => {
  const bytes = '%1 :1 ~3 |1 +a +b #t _ ,inf >3 (12 =6 txt:hi !3 ERR $2 \xff" '.replaceAll(' ', '\r\n');
  const values: unknown[] = [];
  const style = { format: 'json', separator: '', terminator: '' } as const;
  const reader = new ReplyReader(
    (frame: Frame) => values.push(JSON.parse(`${formatReply(frame, style)}`)),
    FRAMES,
  );
  for (const chunk of cut(bytes, size)) reader.push(chunk);
  expect(values).toEqual([{ 1: [true, null, 'inf'] }, [12, 'hi', { error: 'ERR' }], '\\xff\\"']);
});

test.each([1, 7, 1000])(
  'a snapshot in pieces of %i bytes is extracted only if it is complete',
  async (size) => {
    const extract = (bytes: string) => text(extractRdb('server', Readable.from(cut(bytes, size))));
    const mark = '0123456789'.repeat(4);
    expect(await extract('\n\n$4\r\na\r\nb*1')).toBe('a\r\nb');
    expect(await extract(`\n$EOF:${mark}\r\ndata${mark}`)).toBe('data');
    await expect(extract(`$EOF:${mark}\r\ndata${mark.slice(1)}`)).rejects.toThrow(
      'before the snapshot was complete',
    );
    await expect(extract('-NOPERM no\r\n')).rejects.toThrow('server: NOPERM no');
  },
);

test.each([
  ['get', ' <key>'],
  ['GET k ', ''],
  ['lrange "a b" ', '<start> <stop>'],
  ['scan 0 count ', '<count> [MATCH <pattern>] [TYPE <type>]'],
  ['object encoding ', '<key>'],
  ['nope ', ''],
  ['get "open', ''],
])('hint after %j', (line, hint) => expect(hintFor(line)).toBe(hint));

test.each([
  ['hgeta', ['hgetall ']],
  ['CONFIG RE', ['RESETSTAT', 'REWRITE']],
  ['set k v ex 1 n', ['nx ']],
  ['set k v nx x', []],
  ['set n', []],
  ['help @ha', ['@hash ']],
])('completions of %j', (line, words) => expect(complete(line)[0]).toEqual(words));

test('the history file gets no passwords', () => {
  vi.stubEnv('KVASIR_HISTFILE', join(temporaryDirectory(), 'history'));
  onTestFinished(() => void vi.unstubAllEnvs());
  const kept = ['get auth', 'hello 3', 'config set maxmemory 1gb'];
  const secret = [
    ...['AUTH pw', '2 "auth" u pw', 'auht pw', 'pw', 'auth "pw', 'hello 3 auth u pw', 'acl setuser u >pw'],
    ...['config set hz 1 MasterAuth pw', 'config set requirepas pw', 'migrate h 1 k 0 1 auth2 u pw'],
  ];
  for (const line of [...secret, ...kept]) saveToHistory(line);
  expect(loadHistory().reverse()).toEqual(kept);
});

test('URLs', () => {
  const expand = (url: string) => expandUrl({ url } as ShellOptions);
  expect(expand('rediss://u:p%40@[::1]:7/2')).toMatchObject({
    host: '::1',
    port: 7,
    user: 'u',
    password: 'p@',
    db: 2,
    tls: true,
  });
  expect(expand('redis://pw@h')).toMatchObject({ password: 'pw', tls: false });
  expect(expand('valkey://:pw@h')).not.toHaveProperty('user');
  expect(expand('redis://h?db=1&protocol=3')).toMatchObject({ db: 1, protocol: 3 });
  for (const url of [
    'h:1',
    'http://h',
    'redis://h/x',
    'redis://h/2?db=1',
    'redis://h?protocol=4',
    'redis://h?ssl=true',
    'redis://:%@h',
  ]) {
    expect(() => expand(url)).toThrow('Invalid URL');
  }
});

test('a progress line shows the percentage of its count', () => {
  const out = vi.fn();
  new Progress({ out, err: out, columns: () => null, ask: async () => null }, 100, 'slots').advance(66);
  expect(out.mock.calls).toEqual([['66% (66 of 100 slots)\n']]);
});
