import { Redis } from '@upstash/redis';
import { createServer, type RestEndpoint, type ServerOptions } from 'kvasir';
import { onTestFinished } from 'vitest';
import { httpClient } from './http.js';

export const upstash = (endpoint: RestEndpoint): Redis => new Redis({ ...endpoint, enableTelemetry: false });

/** Returns a function that sends one request, and resolves with its status and its parsed body. */
export function restClient({ url, token }: RestEndpoint) {
  const { get } = httpClient(Number(new URL(url).port));
  return async (path: string, input?: unknown, options: Parameters<typeof get>[1] = {}) => {
    const { status, headers, body } = await get(path, {
      ...(input !== undefined && {
        method: 'POST',
        body: typeof input === 'string' ? input : JSON.stringify(input),
      }),
      ...options,
      headers: { authorization: `Bearer ${token}`, connection: 'keep-alive', ...options.headers },
    });
    return [status, headers['content-type'] === 'application/json' ? JSON.parse(body) : body];
  };
}

/** An embedded server with `rest`, for the duration of a test. */
export async function startRestServer(options: ServerOptions = {}) {
  const server = createServer({ rest: true, loglevel: 'nothing', ...options });
  onTestFinished(() => server.close({ save: false }));
  await server.listen();
  return { server, send: restClient(server.rest), redis: upstash(server.rest) };
}
