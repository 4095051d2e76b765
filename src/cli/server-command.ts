import { inContainer, serverArguments } from './container.js';
import { hideSecretArguments } from './process/title.js';
import { reportStartFailure, runServer, type Serve } from './server.js';
import { processTerminal, type Terminal } from './terminal.js';

/** The entry point of `kvasir server` and `kvasir container`. `argv[2]` is that word. */
export async function serverCommandMain(
  [, program, command, ...args]: readonly string[],
  serve: Serve,
  terminal: Terminal = processTerminal,
): Promise<void> {
  hideSecretArguments(`kvasir ${command}`, args);
  const start: Serve = command === 'container' ? (given) => serve(inContainer(given)) : serve;
  try {
    const rest = args[0] === '--' ? args.slice(1) : args;
    const words = command === 'container' ? serverArguments(rest) : rest;
    const code = await runServer(program!, words, start, terminal, [command!]);
    if (code !== null) process.exitCode = code;
  } catch (error) {
    reportStartFailure(error);
  }
}
