/** `kvasir container`, the entry point of the image: `kvasir server` with a container's defaults and checks. */
import { fromUtf8 } from '../base/bytes.js';
import { quote } from '../config/quoting.js';
import { requireAccess, requireNoIgnoredData } from './container-checks.js';
import type { ServerStart } from './server.js';

const DEFAULTS = [
  ['appendonly', 'yes'],
  ['http-port', '9121'],
  ['http-bind', '*', '-::*'],
];

/** `KVASIR_PASSWORD` overrides the file's `requirepass`. It is only a default for `primaryauth`, which may be another user's. */
export function inContainer(start: ServerStart): ServerStart {
  const password = fromUtf8(process.env.KVASIR_PASSWORD ?? '');
  const requirepass = password === '' ? '' : `requirepass ${quote(password)}\n`;
  return {
    ...start,
    bare: false,
    defaults: password === '' ? DEFAULTS : [...DEFAULTS, ['primaryauth', password]],
    // A container ends with its first process, even if a mounted file asks for a daemon.
    options: `daemonize no\n${requirepass}${start.options}`,
    check: (setup) => {
      requireAccess(setup);
      requireNoIgnoredData(setup);
    },
  };
}
