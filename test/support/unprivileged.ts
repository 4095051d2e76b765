/** Put before a command, this makes file permissions apply to it even if the tests run as root. */
export const UNPRIVILEGED =
  process.getuid!() === 0 ? ['setpriv', '--bounding-set=-all', '--inh-caps=-all'] : [];
