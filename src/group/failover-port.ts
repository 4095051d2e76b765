/** The listeners of `failover-port` or `failover-tls-port`. src/node/routes.ts says where they lead. */

import { getSystemErrorName } from 'node:util';
import { PortListeners } from '../bus/listen.js';
import { listenTcp } from '../bus/tcp-listener.js';
import type { RoutesDependencies } from '../node/routes.js';

export class FailoverPort extends PortListeners {
  #isListening = false;

  constructor(
    private readonly deps: Pick<RoutesDependencies, 'config' | 'native'>,
    private readonly kind: 'failover' | 'failover-tls',
  ) {
    super(deps.config);
  }

  protected async open(host: string, port: number): Promise<NodeJS.ErrnoException | null> {
    const result = listenTcp(this.deps, this.kind, host, port);
    if (result.error === '') {
      this.#isListening = true;
      return null;
    }
    const code = result.familyMissing ? 'EAFNOSUPPORT' : getSystemErrorName(result.errorNumber);
    return Object.assign(new Error(result.error), { code });
  }

  protected stop(): void {
    // The core may have stopped since close().
    if (this.#isListening) this.deps.native.reactor.closeListeners(this.kind);
    this.#isListening = false;
  }
}
