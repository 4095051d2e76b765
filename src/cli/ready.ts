/** The options of `kvasir ready`. */
import type { Command } from 'commander';
import { positive } from './arguments.js';
import { DEFAULT_TIMEOUT_MS, DEFAULT_URL, reportReadiness } from './readiness.js';
import type { Terminal } from './terminal.js';

export function addReadyCommand(program: Command, terminal: Terminal): void {
  program
    .command('ready')
    .description('exit with 0 if a server is ready for clients, otherwise print why not and exit with 1')
    .argument('[url]', "the server's http-port", DEFAULT_URL)
    .option('--timeout <ms>', 'how long to wait for the answer', positive, DEFAULT_TIMEOUT_MS)
    .action((url: string, { timeout }: { timeout: number }) => reportReadiness(terminal, url, timeout));
}
