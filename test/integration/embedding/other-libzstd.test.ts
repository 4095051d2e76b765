/** Node exports Zstandard functions of its own, to which a libzstd that another addon has loaded is bound. */
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { CAN_COMPRESS } from '../../support/compression.js';
import { SANITIZED } from '../../support/sanitized.js';
import { temporaryDirectory } from '../../support/tool-process.js';

const ADDON = 'void *napi_register_module_v1(void *env, void *exports) { return exports; }';
/** Plays Node's part on versions without Zstandard. */
const RIVAL = `#include <stdlib.h>
  unsigned ZSTD_versionNumber(void) { return 10500; }
  void *ZSTD_createCCtx_advanced(void) { abort(); }`;
const APPLICATION = `
  process.dlopen({ exports: {} }, process.argv[2]);
  const server = require(process.argv[1]).createServer({ 'value-compression': 'dictionary' });
  server.listen().then(async () => {
    await server.call('SET', 'k', 'value '.repeat(100));
    console.log((await server.call('GET', 'k')).length, /compressed_strings:(\\d+)/.exec(await server.call('INFO'))[1]);
    await server.close();
  });`;

test.skipIf(!CAN_COMPRESS || SANITIZED)(
  'a server compresses although another addon has loaded libzstd',
  () => {
    const compile = (name: string, input: string, ...flags: string[]) => {
      const path = join(temporaryDirectory(), name);
      execFileSync('cc', ['-shared', '-fPIC', '-xc', '-', '-o', path, ...flags], { input });
      return path;
    };
    const addon = compile('addon.node', ADDON, '-Wl,--no-as-needed', '-l:libzstd.so.1');
    const env =
      'zstd' in process.versions ? process.env : { ...process.env, LD_PRELOAD: compile('rival.so', RIVAL) };
    const root = join(import.meta.dirname, '../../..');
    expect(execFileSync(process.execPath, ['-e', APPLICATION, root, addon], { env, encoding: 'utf8' })).toBe(
      '600 1\n',
    );
  },
);
