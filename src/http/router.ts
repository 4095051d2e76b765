/** Answers HTTP requests: the probes, /metrics, the console's page and its API. */
import type { IncomingMessage, ServerResponse } from 'node:http';
import { WRITE_ID_HEADER } from './api/contract.js';
import { findEndpoint } from './api/endpoints.js';
import { Input } from './api/input.js';
import type { Backend } from './backend.js';
import { HttpError, toHttpError } from './errors.js';
import { scrape } from './metrics/scrape.js';
import { loadPage } from './page.js';
import { checkHost, checkOrigin, readCredentials, readJson } from './request.js';
import { Session } from './session.js';
import type { SessionPool } from './session-pool.js';

/**
 * The limit on concurrent requests, not counting health probes. It also bounds the client connections to each
 * node.
 */
const MAX_ACTIVE_REQUESTS = 32;
/** A repeat follows its original at once, so few IDs suffice. The header limit bounds their size. */
const MAX_WRITE_IDS = 256;

interface Response {
  readonly status?: number;
  readonly body: string | Buffer;
  readonly headers?: Readonly<Record<string, string>>;
}

function wrongMethod(allowed: string): Response {
  return { status: 405, body: `Allowed methods: ${allowed}.\n`, headers: { Allow: allowed } };
}

export class Router {
  readonly #page = loadPage();
  /** Of the latest writes, oldest first. */
  readonly #writeIds = new Set<string>();
  #active = 0;

  constructor(
    private readonly backend: Backend,
    private readonly pool: SessionPool,
  ) {}

  /** Never rejects. */
  async handle(request: IncomingMessage, response: ServerResponse): Promise<void> {
    if (request.socket.destroyed) return;
    const path = request.url!.split('?', 1)[0]!;
    const {
      status = 200,
      body,
      headers,
    } = await this.#route(request, path).catch((error) => this.#failure(error));
    // For a Basic challenge, a browser would put its own dialog over the console's form.
    const scheme = path === '/' || path.startsWith('/api/') ? 'Form' : 'Basic';
    response.writeHead(status, {
      'Content-Type': 'text/plain; charset=utf-8',
      'Content-Length': Buffer.byteLength(body),
      'Cache-Control': 'no-store',
      'X-Content-Type-Options': 'nosniff',
      ...(status === 401 && { 'WWW-Authenticate': `${scheme} realm="Kvasir"` }),
      ...headers,
    });
    response.end(body);
  }

  async #route(request: IncomingMessage, path: string): Promise<Response> {
    const { backend } = this;
    const reads = request.method === 'GET' || request.method === 'HEAD';
    if (path === '/healthz' || (path === '/readyz' && backend.notReadyReason)) {
      if (!reads) return wrongMethod('GET, HEAD');
      const reason = path === '/readyz' && backend.notReadyReason?.();
      return reason ? { status: 503, body: `${reason}\n` } : { body: 'ok\n' };
    }
    if ((path === '/primary' || path === '/replica') && backend.role) {
      if (!reads) return wrongMethod('GET, HEAD');
      const role = backend.role();
      return { status: path === `/${role}` ? 200 : 503, body: `${role}\n` };
    }
    // Skip the Host check for a scrape that needs a password: a DNS rebinding attacker does not have the
    // password.
    if (path !== '/metrics' || !backend.needsPassword?.(readCredentials(request)?.user))
      checkHost(request, backend.allowedHosts());
    checkOrigin(request, path === '/');
    backend.admit?.(request);
    const response = this.#withSession(request, async (session) => {
      if (path !== '/' && path !== '/metrics') return this.#callEndpoint(session, request, path);
      if (!reads) return wrongMethod('GET, HEAD');
      return path === '/' ? this.#page : this.#metrics(session);
    });
    // Serve the page even if the session failed, because the page holds no data. It then asks for a password,
    // or waits for the server.
    return path === '/' ? response.catch((error) => ({ ...this.#failure(error), ...this.#page })) : response;
  }

  async #withSession(
    request: IncomingMessage,
    run: (session: Session) => Promise<Response>,
  ): Promise<Response> {
    if (this.#active >= MAX_ACTIVE_REQUESTS) throw new HttpError(503, 'Too many HTTP requests at once.');
    this.#active++;
    try {
      const credentials = readCredentials(request);
      if (credentials !== null) this.backend.admit?.(request, credentials.user);
      return await Session.use(this.backend, this.pool, credentials, request.socket, run);
    } finally {
      this.#active--;
    }
  }

  async #metrics(session: Session): Promise<Response> {
    const metrics = await scrape(session);
    this.backend.addMetrics?.(metrics);
    return {
      body: metrics.toString(),
      headers: { 'Content-Type': 'text/plain; version=0.0.4; charset=utf-8' },
    };
  }

  async #callEndpoint(session: Session, request: IncomingMessage, path: string): Promise<Response> {
    const endpoint = findEndpoint(path);
    if (endpoint === undefined) throw new HttpError(404, 'Not found.');
    if (request.method !== 'POST') return wrongMethod('POST');
    const input = new Input(await readJson(request));
    this.#refuseRepeatedWrite(request);
    const result = await endpoint(session, input);
    return { body: JSON.stringify(result), headers: { 'Content-Type': 'application/json' } };
  }

  /** A browser sends even a POST again by itself if a reused connection closes before the response. */
  #refuseRepeatedWrite({ headers: { [WRITE_ID_HEADER]: id } }: IncomingMessage): void {
    if (typeof id !== 'string') return;
    if (this.#writeIds.has(id)) {
      throw new HttpError(
        504,
        'The command may or may not take effect. Check before you repeat it. The connection was lost before its reply.',
      );
    }
    const [oldest] = this.#writeIds.add(id);
    if (this.#writeIds.size > MAX_WRITE_IDS) this.#writeIds.delete(oldest!);
  }

  #failure(error: unknown): Response {
    try {
      const { status, message } = toHttpError(error);
      return {
        status,
        body: `${message.startsWith('NOAUTH') ? 'NOAUTH Authentication required.' : message}\n`,
      };
    } catch {
      this.backend.logError(`Internal error in an HTTP request: ${(error as Error).stack}`);
      return { status: 500, body: 'Internal error. See the log.\n' };
    }
  }
}
