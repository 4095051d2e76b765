/**
 * Makes commands that depend on the clock, on chance or on memory layout have the same effect on the subject
 * (the server under test) and on the shadow (the reference server, see shadow.ts).
 */
import type { Call } from './operation.js';
import type { Tolerance } from './state.js';

const HOUR_MS = 3_600_000;
/** Generated absolute expiry times lie after this time, and relative ones end before it. */
export const FAR_FUTURE_MS = 5_000_000_000_000;
/** The latest of the times that the command generator uses as "already expired". */
const PAST_MS = 1_000_000_000_000;

/**
 * Puts every future expiry time in a different hour, so that no key expires by accident and the result of GT
 * or LT never depends on the clock.
 */
export class Deadlines {
  #hours = 0;

  rewrite(name: string, args: string[]): void {
    if (/^(h?p?expire(at)?|p?setex)$/.test(name)) {
      args[2] = this.#replace(args[2]!, /^h?p/.test(name), name.endsWith('at'));
    } else if (/^(set|[mh]setex|h?getex|increx)$/.test(name)) {
      for (let i = 2; i + 1 < args.length; i++) {
        const option = args[i]!;
        if (!/^[ep]x(at)?$/i.test(option)) continue;
        args[i + 1] = this.#replace(args[i + 1]!, /^p/i.test(option), /at$/i.test(option));
      }
    }
  }

  #replace(time: string, milliseconds: boolean, absolute: boolean): string {
    const unit = milliseconds ? 1 : 1000;
    if (!/^[1-9]\d*$/.test(time) || (absolute && Number(time) * unit <= PAST_MS)) return time;
    // A stride modulo a prime visits every hour once, out of order.
    this.#hours = (this.#hours + 123_607) % 200_003;
    const span = (this.#hours + 2) * HOUR_MS + (this.#hours % 1000);
    return String(Math.floor((span + (absolute ? FAR_FUTURE_MS : 0)) / unit));
  }
}

/**
 * Returns the allowed differences in times. The shadow runs each command later than the subject, which shifts
 * relative deadlines and delivery times. MIGRATE transfers a key's remaining time to live, which shifts
 * absolute deadlines too.
 */
export function clockTolerance(afterMigrate: boolean): Tolerance {
  return (aspect, expected, actual) => {
    if (!aspect.endsWith('deadline')) return aspect === 'delivery times';
    const mayShift = Number(expected) < FAR_FUTURE_MS || (afterMigrate && aspect === 'deadline');
    return mayShift && Math.abs(Number(expected) - Number(actual)) < HOUR_MS / 4;
  };
}

/**
 * Returns the calls to send in place of `call`, or none if the shadow cannot reproduce its effect. The
 * returned calls must run atomically.
 */
export function withMirror(name: string, call: Call): Call[] {
  const { args, keys } = call;
  const key = keys[0]!;
  const has = (word: string): boolean => args.some((arg) => arg.toUpperCase() === word);
  switch (name) {
    case 'spop':
      return [
        { ...call, mirror: (popped) => ['SREM', key, 'never a member', ...([popped].flat() as string[])] },
      ];
    case 'xclaim':
    case 'xautoclaim':
      return Number(args[4]) > 0 && Number(args[4]) < HOUR_MS ? [] : [call];
    case 'xreadgroup':
      // A reload changes the order of entries that were delivered in the same millisecond, so CLAIM with
      // COUNT may select different entries on the two servers.
      return has('CLAIM') && has('COUNT') ? [] : [call];
    case 'xadd':
    case 'xtrim': {
      // The effect of these forms depends on the stream's node boundaries, and trimming to a length cannot
      // reproduce it.
      if (has('ACKED') ? has('~') || has('MAXLEN') : has('DELREF') && has('~')) return [];
      const [approximate, autoId] = [args.indexOf('~'), args.indexOf('*')];
      // `~` and `*` may also be field values, which come after an explicit id and a field name.
      if (
        approximate >= 0 &&
        approximate < endOfTrimOptions(args) &&
        /^(maxlen|minid)$/i.test(args[approximate - 1]!)
      ) {
        if (autoId >= 0) return [];
        // Approximate trimming depends on node boundaries. The shadow trims to the resulting length instead.
        const keepAll = /^maxlen$/i.test(args[approximate - 1]!) ? '1000000000' : '0';
        return [
          { ...call, mirror: () => args.with(approximate + 1, keepAll) },
          { args: ['XLEN', key], keys, mirror: (length) => ['XTRIM', key, 'MAXLEN', String(length)] },
        ];
      }
      if (autoId < 0) return [call];
      return autoId === 2 ? [{ ...call, mirror: (id) => args.with(autoId, String(id)) }] : [];
    }
    default:
      return [call];
  }
}

/** The index of the first argument of XADD or XTRIM after the key and the options. */
function endOfTrimOptions(args: readonly string[]): number {
  let at = 2;
  while (/^[a-z]/i.test(args[at] ?? '')) {
    if (/^(maxlen|minid|limit)$/i.test(args[at]!)) at += /^[~=]$/.test(args[at + 1] ?? '') ? 2 : 1;
    at++;
  }
  return at;
}
