/** Answers requests in Upstash's HTTP protocol. See docs/guides/serverless.md. */

import { once } from 'node:events';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { Deadline } from '../../base/deadline.js';
import { sleep } from '../../base/timers.js';
import { HttpError } from '../errors.js';
import { Stopped } from '../pool.js';
import { admitCaller } from './access.js';
import type { RestBackend } from './backend.js';
import { BAD_ARGUMENT } from './body-shape.js';
import { runAcrossFailover, untilServed } from './failover.js';
import { badRequest, parseCommands, parseUrl, type RestUrl, readBody, type Words } from './input.js';
import { HeldBytes, MAX_LOAD_WAIT_S, MAX_SUBSCRIBERS, SMALL_BYTES } from './limits.js';
import { Links } from './links.js';
import { ReplyCursor, splitReplies } from './resp.js';
import { checkCommands, type Sharing } from './rules.js';
import { type RestCall, Runner } from './runner.js';
import { streamMessages } from './subscription.js';
import { keepTickShape } from './tick-shape.js';

const METHODS = ['GET', 'HEAD', 'POST', 'PUT'];
const LOAD_POLL_MS = 50;
const BAD_ARGUMENT_REPLY = Buffer.from(`-ERR ${BAD_ARGUMENT}\r\n`);

type Route = 'command' | 'pipeline' | 'multi-exec' | 'subscription';
type Format = 'text' | 'base64' | 'resp2';

function routeOf({ path }: RestUrl): Route {
  const first = path[0]?.toLowerCase();
  if (path.length === 1 && (first === 'pipeline' || first === 'multi-exec')) return first;
  return first === 'subscribe' || first === 'psubscribe' ? 'subscription' : 'command';
}

function isHealthCheck({ method, headers }: IncomingMessage, { path }: RestUrl): boolean {
  if (path.length > 0 || (method !== 'GET' && method !== 'HEAD')) return false;
  return !('transfer-encoding' in headers || Number(headers['content-length']) > 0);
}

function formatOf({ headers }: IncomingMessage): Format {
  const { 'upstash-encoding': encoding, 'upstash-response-format': format = 'json' } = headers;
  if (format === 'json' && (encoding === undefined || encoding === 'base64')) return encoding ?? 'text';
  if (format === 'resp2' && encoding === undefined) return format;
  throw badRequest('Send "Upstash-Encoding: base64", "Upstash-Response-Format: resp2", or neither.');
}

function commandsOf(route: Route, { path, query }: RestUrl, body: Buffer): (Words | null)[] {
  if (route === 'command' && path.length > 0)
    return [[...path, ...(body.length > 0 ? [body.toString('latin1')] : []), ...query]];
  if (query.length > 0) throw badRequest('Only a command in the path takes arguments from the query.');
  return parseCommands(body, route !== 'command');
}

function respond(response: ServerResponse, status: number, body: string | Buffer): void {
  if (status === 401) response.setHeader('WWW-Authenticate', 'Bearer');
  if (status === 405) response.setHeader('Allow', METHODS.join(', '));
  response.writeHead(status, {
    'Content-Type': typeof body === 'string' ? 'application/json' : 'application/octet-stream',
    'Content-Length': Buffer.byteLength(body),
    'Cache-Control': 'no-store',
  });
  response.end(body);
}

export class RestRouter {
  readonly #links: Links;
  readonly #runner: Runner;
  readonly #held = { bytes: 0 };
  #subscribers = 0;

  constructor(private readonly backend: RestBackend) {
    keepTickShape();
    this.#links = new Links(backend);
    this.#runner = new Runner(this.#links);
  }

  /** Requests that are sent ahead on one connection run in their order. */
  handle(request: IncomingMessage, response: ServerResponse): Promise<void> {
    if (response.socket !== null) return this.#answer(request, response);
    return once(response, 'socket').then(() => this.#answer(request, response));
  }

  /**
   * Ends subscriptions and running requests with an error, and then calls `disconnect`. Upstash's client would repeat a request
   * that has no response, and would not report a stream that is cut off.
   */
  close(disconnect: () => void): void {
    this.#links.close();
    setImmediate(disconnect);
  }

  async #answer(request: IncomingMessage, response: ServerResponse): Promise<void> {
    if (request.socket.destroyed) return;
    const held = new HeldBytes(this.#held);
    try {
      await this.#serve(request, response, held);
    } catch (error) {
      held.release();
      // Without a response the client tries again.
      if (error instanceof Stopped) return void response.destroy();
      const isExpected = error instanceof HttpError;
      if (!isExpected) this.backend.logError(`Internal error in an HTTP request: ${(error as Error).stack}`);
      const { status, message } = isExpected ? error : new HttpError(500, 'ERR Internal error. See the log.');
      respond(response, status, JSON.stringify({ error: message }));
    }
    if (held.isSmall || response.destroyed) held.release();
    else response.on('close', () => held.release());
  }

  async #serve(request: IncomingMessage, response: ServerResponse, held: HeldBytes): Promise<void> {
    const { backend } = this;
    const { method, headers } = request;
    if (!METHODS.includes(method!)) throw new HttpError(405, `ERR Allowed methods: ${METHODS.join(', ')}.`);
    const url = parseUrl(request.url!);
    if (isHealthCheck(request, url) && backend.state() !== 'ended') {
      const reason = backend.notReadyReason();
      if (reason !== null) throw new HttpError(503, `ERR Not ready: ${reason}.`);
      return respond(response, 200, '{"result":"OK"}');
    }
    if (backend.state() === 'loading') await this.#waitForLoad();
    if (backend.state() === 'ended') throw new Stopped();
    const caller = admitCaller(request, url.token, backend);
    if ('transfer-encoding' in headers || Number(headers['content-length']) > SMALL_BYTES)
      await this.#links.verify(caller);
    const body = await readBody(request, held);
    const call = { caller, response, held };
    const route = routeOf(url);
    if (route === 'subscription') return untilServed(() => this.#subscribe(call, url));

    const format = formatOf(request);
    const commands = commandsOf(route, url, body);
    const isValid = commands.every((words) => words !== null);
    if (!isValid && route !== 'pipeline') throw badRequest(BAD_ARGUMENT);
    const replies = await (isValid
      ? this.#run(call, commands, route === 'multi-exec')
      : this.#runValid(call, commands));
    const cursor = new ReplyCursor(replies, format === 'base64');
    const status = route === 'command' && cursor.isAtError ? 400 : 200;
    if (format === 'resp2') return respond(response, status, replies);
    if (route === 'multi-exec') cursor.line();
    const json = route === 'command' ? cursor.outcome() : cursor.outcomes(commands.length);
    held.release();
    held.add(json.length);
    respond(response, status, json);
  }

  /** Upstash's client gives up at any status, so a short restart must not produce one. */
  async #waitForLoad(): Promise<void> {
    const deadline = new Deadline(MAX_LOAD_WAIT_S * 1000);
    while (this.backend.state() === 'loading') {
      if (deadline.hasPassed) throw new HttpError(503, 'LOADING The server is loading its data.');
      await sleep(LOAD_POLL_MS);
    }
  }

  /** Upstash's client joins unrelated calls into a pipeline, so a bad argument fails only its own command. */
  async #runValid(call: RestCall, commands: readonly (Words | null)[]): Promise<Buffer> {
    const valid = commands.filter((words) => words !== null);
    if (valid.length === 0) await this.#links.verify(call.caller);
    const replies = valid.length === 0 ? [] : splitReplies(await this.#run(call, valid, false));
    let next = 0;
    return Buffer.concat(commands.map((words) => (words === null ? BAD_ARGUMENT_REPLY : replies[next++]!)));
  }

  #run(call: RestCall, commands: readonly Words[], isTransaction: boolean): Promise<Buffer> {
    let sharing: Sharing;
    try {
      sharing = checkCommands(commands, this.backend.commands, isTransaction);
    } catch (refusal) {
      // It would tell a caller without the password how commands were renamed.
      return this.#links.verify(call.caller).then(() => Promise.reject(refusal));
    }
    if (isTransaction) return untilServed(() => this.#runner.runTransaction(call, commands));
    if (!this.backend.isInGroup()) return this.#runner.run(call, commands, sharing);
    return runAcrossFailover(commands, (rest) => this.#runner.run(call, rest, sharing));
  }

  async #subscribe(call: RestCall, { path, query }: RestUrl): Promise<void> {
    if (query.length > 0) throw badRequest('Write a question mark in a channel or a pattern as %3F.');
    if (call.response.req.method === 'HEAD') throw badRequest('A response to HEAD cannot carry events.');
    const link = await this.#links.acquire(call.caller);
    if (this.#subscribers >= MAX_SUBSCRIBERS) {
      this.#links.release(link);
      throw new HttpError(503, `ERR There are already ${MAX_SUBSCRIBERS} subscriptions over HTTP.`);
    }
    this.#subscribers++;
    await streamMessages(link, path, call).finally(() => this.#subscribers--);
  }
}
