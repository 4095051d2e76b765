import { bool, choice, GB, HIDDEN, IMMUTABLE, INT64_MAX, int, PROTECTED } from '../parameter.js';

const jsAccess = ['no', 'admin', 'yes'] as const;

export const scripting = [
  int('busy-reply-threshold', 0, INT64_MAX, 5000, {
    description: 'Milliseconds until a running script makes other clients get BUSY.',
    alias: 'lua-time-limit',
  }),
  choice('js-functions-enabled', jsAccess, 'admin', {
    description:
      'Allow function libraries in JavaScript; with `admin`, only [administrators](scripting.md#security) may load them. Unless given, it becomes `no` on a server that is open to the network.',
    origin: 'kvasir',
    flags: IMMUTABLE,
  }),
  int('maxmemory-scripts', -100, INT64_MAX, 0, {
    description:
      'Memory for the cached scripts of `EVAL`, at least 128 KB. A percentage is of `maxmemory`. 0 means no limit.',
    unit: 'memory-or-percent',
  }),
  int('script-memory-limit', 0, INT64_MAX, GB, {
    description: 'Memory that a script may use until its first write. 0 means no limit.',
    origin: 'kvasir',
    unit: 'memory',
  }),
  bool('lua-enable-insecure-api', false, {
    description: 'Expose `getfenv`, `setfenv` and `newproxy`. `setfenv` always fails.',
    flags: HIDDEN | PROTECTED,
    alias: 'lua-enable-deprecated-api',
  }),
] as const;
