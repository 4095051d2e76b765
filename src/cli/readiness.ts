/** Asks a server's /readyz, for health checks that can only run a program. */
import type { IncomingMessage } from 'node:http';
import { text } from 'node:stream/consumers';
import { withoutControls } from '../base/printable.js';
import type { Terminal } from './terminal.js';

export const DEFAULT_URL = 'http://127.0.0.1:9121';
export const DEFAULT_TIMEOUT_MS = 5000;

/** Prints the answer. The exit code is 1 unless the server is ready. */
export async function reportReadiness(terminal: Terminal, base: string, timeoutMs: number): Promise<void> {
  try {
    terminal.out(await askReady(base, timeoutMs));
  } catch (error) {
    terminal.err(`${withoutControls((error as Error).message)}\n`);
    process.exitCode = 1;
  }
}

/** @throws unless the server is ready */
async function askReady(base: string, timeoutMs: number): Promise<string> {
  if (!/^https?:\/\//.test(base) || !URL.canParse(base))
    throw new Error('Invalid URL. Expected http://host:port, or https:// with http-tls.');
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
    throw new Error(`${url.host} is not ready: ${reason}`);
  }
}
