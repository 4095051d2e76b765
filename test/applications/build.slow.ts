/** Installs the libraries of the programs that growth.slow.ts runs. */
import { cpSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { ToolProcess } from '../support/tool-process.js';
import { DIRECTORY } from './applications.js';

const STEPS = [
  // Without --clear, an environment from an earlier run keeps its interpreter.
  ['python3', '-m', 'venv', '--clear', 'venv'],
  ['venv/bin/pip', 'install', '--requirement', 'requirements.txt'],
  ['npm', 'install', '--no-audit', '--no-fund'],
];

test('the libraries install', async () => {
  cpSync(join(import.meta.dirname, 'programs'), DIRECTORY, { recursive: true });
  for (const command of STEPS) {
    const { code, stdout, stderr } = await new ToolProcess(['env', '-C', DIRECTORY, ...command]).finish();
    expect(code, `${command.join(' ')}\n${stdout}${stderr}`).toBe(0);
  }
});
