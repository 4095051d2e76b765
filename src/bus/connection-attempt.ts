/** Finds out whether a host accepts a TCP connection. No handshake follows, so the far process need not run. */
import { connect, isIP } from 'node:net';
import type { ErrorBoundary } from '../base/error-boundary.js';
import { useRealTicks, withRealTicks } from '../base/real-ticks.js';
import type { ConnectionAttempt } from '../controller/node/world.js';

const UNREACHED = ['ECONNREFUSED', 'EHOSTUNREACH', 'EHOSTDOWN', 'ENETUNREACH', 'ENETDOWN', 'ETIMEDOUT'];

/** `source`: the local address, or ''. If it is still a host name, the attempt is not made. */
export function attemptConnection(
  host: string,
  port: number,
  source: string,
  boundary: ErrorBoundary,
): ConnectionAttempt {
  if (port === 0 || (source !== '' && isIP(source) === 0)) return { isAccepted: true, close: () => {} };
  const to = { host, port, ...(source !== '' && { localAddress: source }) };
  const socket = useRealTicks(withRealTicks(() => connect(to))).unref();
  const attempt = { isAccepted: false, close: () => void socket.destroy() };
  const end = (error?: NodeJS.ErrnoException) => {
    attempt.isAccepted = !UNREACHED.includes(error?.code ?? '');
    socket.destroy();
  };
  for (const event of ['connect', 'error']) socket.on(event, boundary.wrap('a probe', 'continue', end));
  return attempt;
}
