/** The bundle of `kvasir cli`. */
import { createRoot, runProgram } from '../root.js';
import { addShellCommand } from '../shell/command.js';
import { processTerminal } from '../terminal.js';
import type { Main } from './launch.js';

export const main: Main = (started) => {
  const program = createRoot(processTerminal);
  addShellCommand(program);
  return runProgram(program, process.argv).then(started);
};
