/** Builds the programs that faults.slow.ts runs. */
import { cpSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { ToolProcess } from '../support/tool-process.js';
import { LANGUAGES } from './program.js';

test.each(LANGUAGES)('the programs in $folder build', async ({ folder, directory, build }) => {
  cpSync(join(import.meta.dirname, folder), directory, { recursive: true, preserveTimestamps: true });
  for (const command of build) {
    const { code, stdout, stderr } = await new ToolProcess(['env', '-C', directory, ...command]).finish();
    expect(code, `${command.join(' ')}\n${stdout}${stderr}`).toBe(0);
  }
});
