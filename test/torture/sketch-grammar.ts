/** Random commands on sketches. They are small, so that filters grow, counts decay and digests compress. */
import {
  type Entry,
  entry,
  type Group,
  maybe,
  oneOf,
  type Part,
  repeat,
} from '../interop/differential/grammar/pattern.js';
import { span } from '../interop/differential/grammar/values.js';
import { fromHex } from '../support/bloom.js';

const valid = (weight: number, ...parts: Part[]): Entry => entry(weight, parts, { damage: false });
const upTo =
  (most: number, prefix = ''): Part =>
  ({ random }, out) => {
    out.push(`${prefix}${random.int(0, most)}`);
  };

const CUCKOO_HEADER = fromHex(
  '0000000000000000 0400000000000000 0000000000000000 0200000000000000 0200 1400 0100',
);

const cf = oneOf('cf0', 'cf1');
const cms = oneOf('cms0', 'cms1');
const topk = oneOf('topk0', 'topk1');
const td = oneOf('td0', 'td1');
const item = upTo(40, 'item');
const items = repeat(1, 12, oneOf(item, item, item, oneOf('', 'a\0b')));
const value = oneOf(upTo(9), upTo(1e6, '0.'), upTo(1e6, '-'), oneOf('-0', '1e308', '-1e308'));
const compression = maybe(0.8, 'COMPRESSION', oneOf('1', '10', '30'));

export const sketches: Group = {
  name: 'sketches',
  weight: 8,
  entries: [
    valid(3, 'CF.RESERVE', cf, oneOf('8', '30000'), 'BUCKETSIZE', oneOf('1', '4'), 'EXPANSION', upTo(1)),
    valid(2, oneOf('CF.ADD', 'CF.ADDNX'), cf, item),
    valid(4, oneOf('CF.INSERT', 'CF.INSERTNX'), cf, oneOf('NOCREATE', ['CAPACITY', '8']), 'ITEMS', items),
    valid(4, 'CF.DEL', cf, item),
    valid(2, oneOf('CF.COMPACT', 'CF.INFO'), cf),
    valid(1, 'CF.LOADCHUNK', cf, oneOf(['1', CUCKOO_HEADER], ['3', '\x11\x80'])),
    valid(2, oneOf('CF.EXISTS', 'CF.COUNT'), cf, item),

    valid(3, oneOf(['CMS.INITBYDIM', cms, '20', '4'], ['CMS.INITBYPROB', cms, '0.1', '0.1'])),
    valid(4, 'CMS.INCRBY', cms, repeat(1, 4, item, upTo(99)), maybe(0.1, item, '3000000000')),
    valid(2, 'CMS.MERGE', cms, '2', cms, cms, maybe(0.5, 'WEIGHTS', upTo(3), oneOf('1', '-1'))),
    valid(1, 'CMS.QUERY', cms, items),

    valid(3, 'TOPK.RESERVE', topk, oneOf('1', '6'), maybe(0.5, '4', '2', oneOf('0.5', '0.99'))),
    valid(4, 'TOPK.ADD', topk, items),
    valid(2, 'TOPK.INCRBY', topk, item, upTo(20), maybe(0.2, item, '-1')),
    valid(2, oneOf(['TOPK.LIST', topk, 'WITHCOUNT'], ['TOPK.COUNT', topk, items])),

    // TDIGEST.INFO is left out, because loading changes which centroids it counts as merged.
    valid(3, 'TDIGEST.CREATE', td, compression),
    valid(6, 'TDIGEST.ADD', td, repeat(1, 40, value)),
    valid(2, 'TDIGEST.MERGE', td, oneOf(['1', td], ['2', td, td]), compression, maybe(0.5, 'OVERRIDE')),
    valid(1, 'TDIGEST.RESET', td),
    valid(4, oneOf('TDIGEST.QUANTILE', 'TDIGEST.CDF', 'TDIGEST.TRIMMED_MEAN'), td, '0.3', '0.9'),

    ...[cf, cms, topk, td].map((key) =>
      valid(1, oneOf(['UNLINK', key], ['EXPIRE', key, span], ['COPY', key, key, 'REPLACE'])),
    ),
  ],
};
