/** Makes the file and socket calls of servers in this process fail, one call site at a time. */
import dns from 'node:dns';
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import net from 'node:net';
import { join } from 'node:path';
import tls from 'node:tls';
import { openAddon } from '../../src/native/addon.js';

const SOURCE = join(import.meta.dirname, '../../src/');
/**
 * The number of stack frames that identify a call site, so that calls through a shared helper count as
 * different sites.
 */
const DEPTH = 4;

/** `once`: one call fails. `lasting`: all later calls fail too. `event`: a socket reports the error instead of throwing it. */
export type FaultMode = 'once' | 'lasting' | 'event';

/** Returns undefined unless a server made the call. */
function callSite(callee: (...args: unknown[]) => unknown): string | undefined {
  const { prepareStackTrace } = Error;
  const trace = { stack: [] as NodeJS.CallSite[] };
  Error.prepareStackTrace = (_, frames) => frames;
  Error.captureStackTrace(trace, callee);
  const frames = trace.stack.map((frame) => `${frame.getFileName()}:${frame.getLineNumber()}`);
  Error.prepareStackTrace = prepareStackTrace;
  // Ignore the local client, which carries the test's own commands.
  if (!frames[0]?.startsWith(SOURCE) || frames.some((frame) => frame.includes('local-client')))
    return undefined;
  return frames
    .filter((frame) => frame.startsWith(SOURCE))
    .slice(0, DEPTH)
    .join(' < ')
    .replaceAll(SOURCE, '');
}

export class CallFaults {
  /** The sites that were reached. */
  readonly sites = new Set<string>();
  fired = false;
  readonly #restore: (() => void)[] = [];

  /** Without `site`, call sites are only recorded and no call fails. */
  constructor(
    kind: 'file' | 'socket',
    private readonly site?: string,
    private readonly mode: FaultMode = 'once',
  ) {
    if (kind === 'file') {
      this.#patch(
        fs,
        Object.keys(fs).filter((name) => name.endsWith('Sync') && name !== 'existsSync'),
      );
      this.#patch(openAddon(), ['openDescriptor']);
    } else {
      this.#patch(net, ['connect', 'createServer']);
      this.#patch(net.Server.prototype, ['listen']);
      this.#patch(net.Socket.prototype, ['write']);
      this.#patch(tls, ['connect', 'createServer', 'createSecureContext']);
      this.#patch(dns, ['lookup']);
    }
    syncBuiltinESMExports();
  }

  end(): void {
    for (const restore of this.#restore.splice(0)) restore();
    syncBuiltinESMExports();
  }

  #fails(site: string): boolean {
    this.sites.add(site);
    if (this.fired) return this.mode === 'lasting';
    this.fired = site === this.site;
    return this.fired;
  }

  #patch(target: object, names: readonly string[]): void {
    const fails = this.#fails.bind(this);
    const { mode } = this;
    for (const name of names) {
      const original = Reflect.get(target, name);
      if (typeof original !== 'function') continue;
      function replacement(this: unknown, ...args: unknown[]): unknown {
        const site = callSite(replacement);
        if (site === undefined || !fails(`${name} ${site}`)) return original.apply(this, args);
        const error = Object.assign(new Error('injected fault'), { code: 'EIO' });
        // A failed close(2) releases the descriptor all the same.
        if (name === 'closeSync') original.apply(this, args);
        if (mode !== 'event') throw error;
        if (name === 'lookup') return process.nextTick(args.at(-1) as () => void, error);
        if (name === 'listen') return process.nextTick(() => (this as net.Server).emit('error', error));
        if (name === 'write') return (this as net.Socket).destroy(error);
        if (name === 'connect') return original.apply(this, args).destroy(error);
        throw error;
      }
      Reflect.set(target, name, Object.assign(replacement, original));
      this.#restore.push(() => Reflect.set(target, name, original));
    }
  }
}
