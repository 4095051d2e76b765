/** `kvasir ready`: asks a server's /readyz, for health checks that can only run a program. */
import type { IncomingMessage } from 'node:http';
import { text } from 'node:stream/consumers';
import type { Command } from 'commander';
import { ToolError } from '../client/errors.js';
import { positive } from './arguments.js';
import { runTool } from './exit-code.js';
import type { Terminal } from './server.js';

export function addReadyCommand(program: Command, terminal: Terminal): void {
  program
    .command('ready')
    .description('exit with 0 if a server is ready for clients, otherwise print why not and exit with 1')
    .argument('[url]', "the server's http-port", 'http://127.0.0.1:9121')
    .option('--timeout <ms>', 'how long to wait for the answer', positive, 5000)
    .action((url: string, { timeout }: { timeout: number }) =>
      runTool(terminal.err, async () => terminal.out(await askReady(url, timeout))),
    );
}

/** @throws ToolError unless the server is ready */
async function askReady(base: string, timeoutMs: number): Promise<string> {
  if (!/^https?:\/\//.test(base) || !URL.canParse(base))
    throw new ToolError('Invalid URL. Expected http://host:port, or https:// with http-tls.');
  const url = new URL('/readyz', base);
  const { get } = await (url.protocol === 'https:' ? import('node:https') : import('node:http'));
  const signal = AbortSignal.timeout(timeoutMs);
  // The request carries no secret, and a certificate rarely names the loopback address.
  const options = { signal, agent: false, rejectUnauthorized: false };
  try {
    const response = await new Promise<IncomingMessage>((resolve, reject) =>
      get(url, options, resolve).on('error', reject),
    );
    const body = await text(response);
    if (response.statusCode === 200) return body;
    throw new Error(response.statusCode === 503 ? body.trim() : `status ${response.statusCode}`);
  } catch (error) {
    const reason = signal.aborted ? `no answer in ${timeoutMs} ms` : (error as Error).message;
    throw new ToolError(`${url.host} is not ready: ${reason}`);
  }
}
