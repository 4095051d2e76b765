/** Opens one TCP listener of the core. */
import type { Config } from '../config/config.js';
import type { NativeServer } from '../native/addon.js';
import type { ListenerKind, ListenResult } from '../native/reactor.js';

/** Without Multipath TCP in the kernel it listens with plain TCP, unlike Valkey, which ends up without a listener. */
export function listenTcp(
  { config, native }: { readonly config: Config; readonly native: NativeServer },
  kind: ListenerKind,
  host: string,
  port: number,
  database?: number,
): ListenResult & { readonly lacksMptcp: boolean } {
  const [backlog, mark] = [config.int('tcp-backlog'), config.int('socket-mark-id')];
  const listen = (mptcp: boolean) =>
    native.reactor.listenTcp(host, port, backlog, mptcp, mark, kind, database);
  const asConfigured = listen(config.bool('mptcp'));
  if (!asConfigured.familyMissing || !config.bool('mptcp')) return { ...asConfigured, lacksMptcp: false };
  const plain = listen(false);
  return { ...plain, lacksMptcp: !plain.familyMissing };
}
