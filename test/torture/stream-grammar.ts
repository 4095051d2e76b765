/** Released entries and idempotency IDs. Like the module types, they give a stream a format that Valkey does not load. */
import { entry, type Group, maybe, oneOf } from '../interop/differential/grammar/pattern.js';
import { FAR_FUTURE_MS } from './determinism.js';

const key = 'released';
/** An idempotency ID expires by the time in its entry's ID, so these never do. */
const id = oneOf(...[0, 1, 2].map((sequence) => `${FAR_FUTURE_MS}-${sequence}`));
const exact = { damage: false };

export const streamAdditions: Group = {
  name: 'stream additions',
  weight: 2,
  entries: [
    entry(4, ['XADD', key, `${FAR_FUTURE_MS}-*`, 'f', 'v'], exact),
    entry(2, ['XGROUP', 'CREATE', key, 'g', '0', 'MKSTREAM'], exact),
    entry(2, ['XREADGROUP', 'GROUP', 'g', 'alice', 'STREAMS', key, '>'], exact),
    entry(1, ['XCLAIM', key, 'g', 'alice', '0', id], exact),
    entry(
      3,
      ['XNACK', key, 'g', oneOf('SILENT', 'FAIL', 'FATAL'), 'IDS', '1', id, maybe(0.5, 'FORCE')],
      exact,
    ),
    entry(3, ['XIDMPRECORD', key, oneOf('p', 'q'), oneOf('a', 'b', 'c'), id], exact),
    entry(1, ['XCFGSET', key, 'IDMP-MAXSIZE', oneOf('2', '100')], exact),
  ],
};
