/** `kvasir functions …` against a fake server that implements FUNCTION and runs the loaded code. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, type Server, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Command } from 'commander';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { addFunctionsCommand } from '../../../src/cli/functions/command.js';
import type { JsFunction } from '../../../src/scripting/js/engine.js';
import { FakeHost } from '../scripting/script-host.js';

let folder: string;
let server: Server;
let port: number;
let loaded: JsFunction[];
let requests: string[][];
let printed: string;

beforeEach(async () => {
  folder = mkdtempSync(join(tmpdir(), 'kvasir-functions-'));
  requests = [];
  loaded = [];
  printed = '';
  server = createServer((socket) => serve(socket));
  port = await new Promise<number>((done) => {
    server.listen(0, '127.0.0.1', () => done((server.address() as { port: number }).port));
  });
});

afterEach(async () => {
  rmSync(folder, { recursive: true });
  await new Promise((done) => server.close(done));
  process.exitCode = undefined;
});

/** Serves one connection. The tool does not pipeline its requests. */
function serve(socket: Socket): void {
  let text = '';
  socket.setEncoding('latin1').on('data', (chunk) => {
    text += chunk;
    const argv: string[] = [];
    let at = text.indexOf('\r\n') + 2;
    for (let left = Number(text.slice(1, at - 2)); left > 0; left--) {
      const end = text.indexOf('\r\n', at);
      const length = Number(text.slice(at + 1, end));
      if (end < 0 || text.length < end + length + 4) return;
      argv.push(text.slice(end + 2, end + 2 + length));
      at = end + length + 4;
    }
    text = '';
    requests.push(argv);
    socket.write(answer(argv));
  });
}

const bulk = (text: string) => `$${text.length}\r\n${text}\r\n`;

function answer(argv: string[]): string {
  if (argv[0] === 'INFO') return bulk('# Cluster\r\ncluster_enabled:0\r\n');
  if (argv[1] === 'DELETE') return '+OK\r\n';
  if (argv[1] === 'LIST') {
    const functions = loaded.map(({ name, flags, description }) => {
      const about = description === null ? '$-1\r\n' : bulk(description);
      const kinds = `*${flags.length}\r\n${flags.map(bulk).join('')}`;
      return `*6\r\n${bulk('name')}${bulk(name)}${bulk('description')}${about}${bulk('flags')}${kinds}`;
    });
    const list = `*${functions.length}\r\n${functions.join('')}`;
    return `*1\r\n*6\r\n${bulk('library_name')}${bulk('lib')}${bulk('engine')}${bulk('JS')}${bulk('functions')}${list}`;
  }
  try {
    loaded = new FakeHost().load('lib', argv.at(-1)!);
    return bulk('lib');
  } catch (error) {
    return `-ERR ${(error as Error).message}\r\n`;
  }
}

function file(name: string, text: string): string {
  const path = join(folder, name);
  writeFileSync(path, text);
  return path;
}

async function functions(...args: string[]): Promise<string> {
  const program = new Command().exitOverride();
  const write = (text: string) => {
    printed += text;
  };
  addFunctionsCommand(program, { out: write, err: write, columns: () => null, ask: async () => null });
  await program.parseAsync(['functions', ...args, '--port', `${port}`], { from: 'user' });
  return printed;
}

it('bundles a TypeScript file and its imports into one library', async () => {
  file('greeting.ts', `export const greet = (name: string): string => \`Grüß dich, \${name}\`;`);
  const library = file(
    'my-lib.ts',
    `import { greet } from './greeting.js';
     server.registerFunction('greet', ([key]: string[]) => greet(key!), { flags: ['no-writes'], description: 'politely' });`,
  );
  expect(await functions('deploy', library, '--replace')).toBe(
    `127.0.0.1:${port}: lib (JS)\n  greet  no-writes  politely\n`,
  );
  const [, load] = requests;
  expect(load!.slice(0, 3)).toEqual(['FUNCTION', 'LOAD', 'REPLACE']);
  expect(load!.at(-1)).toMatch(/^#!js name=my_lib\n/);
  expect(loaded[0]!.run(['Ada'], [])).toBe('Grüß dich, Ada');
  expect(process.exitCode).toBeUndefined();
});

it('resolves the types that a file references even where Kvasir is not installed', async () => {
  const text = `/// <reference types="kvasir/functions" />\nserver.registerFunction('f', () => 1);`;
  expect(await functions('deploy', file('a.ts', text))).toBe(`127.0.0.1:${port}: lib (JS)\n  f\n`);
});

it('takes the library name from the file or from --name', async () => {
  const path = file('a.js', `#!js name=said\nserver.registerFunction('f', () => 1);`);
  await functions('deploy', path);
  await functions('deploy', path, '--name', 'given');
  const names = requests.filter(([, what]) => what === 'LOAD').map((argv) => argv.at(-1)!.split('\n')[0]);
  expect(names).toEqual(['#!js name=said', '#!js name=given']);
});

it.each([
  ['a type error', `server.registerFunction('f', (keys) => keys.size);`, /a\.ts\(1,\d+\): error TS2339/],
  ['a Node-only API', `process.exit();`, /a\.ts\(1,1\): error TS/],
  ['a missing module', `import './b.js';`, /Cannot find module|Could not resolve/],
])('sends nothing and reports the error for %s', async (_, text, detail) => {
  expect(await functions('deploy', file('a.ts', `${text}\nexport {};`))).toMatch(detail);
  expect(requests).toEqual([]);
  expect(process.exitCode).toBe(1);
});

it.each([
  ['a.lua', '#!lua name=said\nreturn', [], '#!lua name=said\nreturn'],
  ['a.lua', '\ufeff#!lua name=said\r\nreturn', [], '#!lua name=said\nreturn'],
  ['a.txt', '#!lua name=said\nreturn', ['--name', 'given'], '#!lua name=given\nreturn'],
  ['my-lib.lua', '-- é', [], '#!lua name=my_lib\n-- \xc3\xa9'],
])('sends the Lua file %s %j without bundling it', async (name, text, options, source) => {
  await functions('deploy', file(name, text), ...options);
  expect(requests[1]).toEqual(['FUNCTION', 'LOAD', source]);
});

it('says where the shebang of a Lua file belongs', async () => {
  expect(await functions('deploy', file('a.lua', '-- MIT\n#!lua name=a\n'))).toContain('very first line');
  expect(requests).toEqual([]);
});

it('bundles the index file of a directory', async () => {
  file('index.js', `server.registerFunction('indexed', () => 1);`);
  await functions('deploy', folder);
  expect(requests[1]![2]).toContain('indexed');
});

it('reports why the server rejected a library', async () => {
  const detail = await functions('deploy', file('a.js', `server.registerFunction('f-g', () => 1);`));
  expect(detail).toContain('Function names can only contain letters');
  expect(process.exitCode).toBe(1);
});

it('deletes a library', async () => {
  expect(await functions('delete', 'lib')).toBe(`127.0.0.1:${port}: deleted lib\n`);
  expect(requests.at(-1)).toEqual(['FUNCTION', 'DELETE', 'lib']);
});
