/** FT.HYBRID. */
import { beforeEach, expect, test } from 'vitest';
import { failsWith, floats, must, pairs, searchServer, words } from '../../support/search.js';

const s = searchServer();
const hybrid = (options: string) =>
  s.client.send(...words(`FT.HYBRID i ${options}`), 'PARAMS', 2, 'q', floats(0));

// The text ranks c before b, and the vector a before b before c.
beforeEach(async () => {
  await must(
    s.client,
    'FT.CREATE i SCHEMA t TEXT g TAG v VECTOR FLAT 6 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2',
    ['HSET', 'a', 't', 'dog', 'g', 'x', 'v', floats(0)],
    ['HSET', 'b', 't', 'fox', 'g', 'y', 'v', floats(1)],
    ['HSET', 'c', 't', 'fox,fox', 'g', 'y', 'v', floats(2)],
  );
});

test.each([
  [
    'COMBINE RRF 2 CONSTANT 1',
    3,
    ['__key c __score 0.75', '__key b __score 0.666666666667', '__key a __score 0.5'],
  ],
  ['COMBINE RRF 4 CONSTANT 0 WINDOW 1', 2, ['__key a __score 1', '__key c __score 1']],
  ['COMBINE LINEAR 6 ALPHA 1 BETA 10 YIELD_SCORE_AS s LIMIT 1 2', 3, ['__key b s 6', '__key c s 4']],
  ['KNN 2 K 1 FILTER @g:{y} YIELD_SCORE_AS near LOAD 1 @t', 2, ['near 0.5 t fox', 't fox,fox']],
  ['RANGE 2 RADIUS 0.5 COMBINE LINEAR 0 LOAD 3 @__score AS s', 3, ['s 0.7', 's 0.6', 's 0.3']],
  ['GROUPBY 1 @g REDUCE COUNT 0 AS n SORTBY 1 @n', 2, ['g x n 1', 'g y n 2']],
])('%s', async (options, total, rows) => {
  expect(pairs(await hybrid(`SEARCH fox SCORER DISMAX VSIM @v $q ${options}`))).toMatchObject({
    total_results: total,
    results: rows.map(words),
    warnings: [],
  });
});

test.each([
  ['VSIM @v $q', 'SEARCH argument is required'],
  ['SEARCH fox VSIM @t $q', 'VECTOR field'],
  ['SEARCH fox VSIM @v $other', 'No such parameter'],
  ['SEARCH fox VSIM @v $q KNN 2 EF_RUNTIME 5', 'Missing required argument K'],
  ['SEARCH fox VSIM @v $q COMBINE RRF 2 ALPHA 1', 'Unknown argument `ALPHA`'],
  ['SEARCH fox YIELD_SCORE_AS s VSIM @v $q YIELD_SCORE_AS s', 'more than once'],
  ['SEARCH fox VSIM @v $q WITHCURSOR', 'not supported'],
])('refuses %s', async (options, error) => {
  expect(await hybrid(options)).toMatchObject(failsWith(error));
});
