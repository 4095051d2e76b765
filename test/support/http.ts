import http from 'node:http';
import https from 'node:https';
import { text } from 'node:stream/consumers';
import { createServer, type ServerOptions } from 'kvasir';
import { onTestFinished } from 'vitest';
import { freePort } from './kvasir.js';

export { findOnPath } from '../../scripts/peers.js';

type Options = https.RequestOptions & { body?: string };

export function httpClient(port: number, defaults: Options = {}) {
  const get = async (path: string, given: Options = {}) => {
    const options = { host: '127.0.0.1', port, path, agent: false, ...defaults, ...given };
    const response = await new Promise<http.IncomingMessage>((resolve, reject) =>
      (options.ca ? https : http).request(options, resolve).on('error', reject).end(options.body),
    );
    return { status: response.statusCode, headers: response.headers, body: await text(response) };
  };
  const post = (name: string, input: unknown = {}, options: Options = {}) =>
    get(`/api/${name}`, {
      method: 'POST',
      body: JSON.stringify(input),
      ...options,
      headers: { 'content-type': 'application/json', ...options.headers },
    });
  const api = async (...args: Parameters<typeof post>) => {
    const { status, body } = await post(...args);
    if (status !== 200) throw new Error(`${status} ${body}`);
    return JSON.parse(body);
  };
  const status = async (...args: Parameters<typeof get>) => (await get(...args)).status;
  return { port, get, post, api, status };
}

/** An embedded server with `http-port`, for the duration of a test. */
export async function startHttpServer(options: ServerOptions = {}) {
  const port = await freePort();
  const server = createServer({ 'http-port': port, loglevel: 'nothing', ...options });
  onTestFinished(() => server.close({ save: false }));
  await server.listen();
  return { server, ...httpClient(port) };
}
