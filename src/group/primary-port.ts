/** Opens `failover-port` or `failover-tls-port`, and tells the core where it leads (native/core/net/group/primary_port.h). */

import { isIP } from 'node:net';
import { getSystemErrorName } from 'node:util';
import type { ErrorBoundary } from '../base/error-boundary.js';
import { HostNames } from '../bus/host-names.js';
import { PortListeners } from '../bus/listen.js';
import { listenTcp } from '../bus/tcp-listener.js';
import type { Config } from '../config/config.js';
import type { NativeServer } from '../native/addon.js';

/** How often the name of a primary is looked up again, in ms. */
const LOOKUP_INTERVAL = 2000;

export interface PrimaryPortDependencies {
  readonly config: Config;
  readonly boundary: ErrorBoundary;
  readonly native: NativeServer;
}

export interface Target {
  /** An IP address or a name. */
  readonly host: string;
  readonly port: number;
  readonly isSelf: boolean;
}

export class PrimaryPort extends PortListeners {
  readonly #kind: 'failover' | 'failover-tls';
  readonly #names = new HostNames();
  #isListening = false;
  #target: Target | null = null;
  /** Those of the target's host. */
  #addresses: readonly string[] = [];
  #cancelLookups = () => {};
  /** What the core was last told. */
  #told = '';

  constructor(
    private readonly deps: PrimaryPortDependencies,
    readonly isTls: boolean,
  ) {
    super(deps.config);
    this.#kind = isTls ? 'failover-tls' : 'failover';
  }

  /** Ends the connections with a former primary, and connects the clients that wait. */
  leadTo(target: Target | null): void {
    const isNewHost = target?.host !== this.#target?.host;
    this.#target = target;
    if (isNewHost) {
      this.#cancelLookups();
      this.#addresses = target !== null && isIP(target.host) !== 0 ? [target.host] : [];
      if (target !== null && this.#addresses.length === 0) this.#followName(target.host);
    }
    this.#tellCore();
  }

  override close(): void {
    super.close();
    this.leadTo(null);
  }

  protected async open(host: string, port: number): Promise<NodeJS.ErrnoException | null> {
    const result = listenTcp(this.deps, this.#kind, host, port);
    if (result.error === '') {
      this.#isListening = true;
      return null;
    }
    const code = result.familyMissing ? 'EAFNOSUPPORT' : getSystemErrorName(result.errorNumber);
    return Object.assign(new Error(result.error), { code });
  }

  protected stop(): void {
    // The core may have stopped since close().
    if (this.#isListening) this.deps.native.reactor.closeListeners(this.#kind);
    this.#isListening = false;
  }

  /** A failed lookup keeps the last addresses. */
  #followName(name: string): void {
    let timer: NodeJS.Timeout | undefined;
    let isCancelled = false;
    const found = this.deps.boundary.wrap(
      'the port that leads to the primary',
      'continue',
      (answer: string[] | string) => {
        if (isCancelled) return;
        timer = setTimeout(ask, LOOKUP_INTERVAL).unref();
        if (typeof answer === 'string') return;
        this.#addresses = answer;
        this.#tellCore();
      },
    );
    const ask = () => this.#names.find(name, 0, found);
    this.#cancelLookups = () => {
      isCancelled = true;
      clearTimeout(timer);
    };
    ask();
  }

  #tellCore(): void {
    const { config, native } = this.deps;
    const configured = config.str('bind-source-addr');
    const source = isIP(configured) === 0 ? '' : configured;
    const target =
      this.#target === null ? undefined : { ...this.#target, addresses: this.#addresses, source };
    const patience = config.int('cluster-node-timeout') + 1000;
    const text = JSON.stringify([patience, target]);
    if (text !== this.#told) native.reactor.leadPortTo(this.isTls, patience, target);
    this.#told = text;
  }
}
