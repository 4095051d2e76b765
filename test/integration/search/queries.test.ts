/** The query language and the replies of FT.SEARCH. */
import { beforeEach, describe, expect, onTestFinished, test } from 'vitest';
import {
  failsWith,
  found,
  indexInfo,
  must,
  pairs,
  randomNumbers,
  ranked,
  searchServer,
  utf8,
  words,
} from '../../support/search.js';

const s = searchServer();

describe('on hashes', () => {
  beforeEach(async () => {
    await must(
      s.client,
      'FT.CREATE i PREFIX 1 d: SCHEMA t TEXT u TEXT NOSTEM g TAG INDEXMISSING INDEXEMPTY n NUMERIC SORTABLE p GEO',
      ['HSET', 'd:1', 't', 'The quick foxes jump over_it e-mail', 'g', 'A b, c-d', 'n', '1.50', 'p', '1,1'],
      ['HSET', 'd:2', 't', utf8('quick dog Straße ÉCOLE'), 'g', '', 'n', 7],
      ['HSET', 'd:3', 't', 'dog fox', 'x', 'y'],
      'HSET d:4 t bad n x',
      'HSET d:5 other 1',
      'HSET elsewhere t dog',
    );
  });

  const numbers = (keys: string[]) =>
    keys
      .map((key) => key.slice(2))
      .sort()
      .join('');

  test.each([
    ['*', '1235'],
    ['', ''],
    ['the', ''],
    ['the dog', '23'],
    ['fox', '13'],
    ['jumping', '1'],
    ['quick dog | fox', '123'],
    ['over_it', '1'],
    ['mail', '1'],
    ['strasse', ''],
    [utf8('école'), '2'],
    ['ecole', ''],
    ['q*', '12'],
    ['*uic*', '12'],
    ['*xes', '1'],
    ['%dig%', '23'],
    ['%%ecule%%', '2'],
    ['"quick foxes"', '1'],
    ['"the quick foxes"', '1'],
    ['"quick the foxes"', ''],
    ['"foxes quick"', ''],
    ['"quick fox"', ''],
    ['@t|u:dog', '23'],
    ['@u:dog', ''],
    ['@g:{a  b}', '1'],
    ['@g:{c\\-d | zz}', '1'],
    ['@g:{"C-D"}', '1'],
    ['@g:{c*}', '1'],
    ['@g:{""}', '2'],
    ['@n:[1.5 7]', '12'],
    ['@n:[(1.5 +inf]', '2'],
    ['@n:[-inf (7]', '1'],
    ['@n:[7 1]', ''],
    ['@p:[1 1.5 56 km]', '1'],
    ['@p:[1 1.5 55 km]', ''],
    ['(-@n:[7 7]) (dog)', '3'],
    ['(quick jump)=>{$slop: 0}', ''],
    ['(jump quick)=>{$slop: 1}', '1'],
    ['(jump quick)=>{$slop: 1; $inorder: true}', ''],
    ['(quick jump)=>{$inorder: true}', '1'],
  ])('%s finds the same in both dialects', async (query, expected) => {
    expect(numbers(await ranked(s.client, query))).toBe(expected);
    expect(numbers(await found(s.client, query))).toBe(expected);
  });

  test.each([
    ['-quick dog', '135', '3'],
    ['@u:zz | fox', '', '13'],
    ["@t:'dog quick'", '2', ''],
    ['(dog) (quick) | mail', '2', '12'],
    ['~quick dog', '1235', '23'],
  ])('%s differs between the dialects', async (query, first, second) => {
    expect(numbers(await ranked(s.client, query))).toBe(first);
    expect(numbers(await found(s.client, query))).toBe(second);
  });

  test.each([
    ["w'd?g'", '23'],
    ["w'?cole'", '2'],
    ['@g:{$tag}', '1'],
    ['$word', '23'],
    ['@n:[-$seven ($seven]', '1'],
    ['ismissing(@g)', '35'],
    ['@n>=7', '2'],
    ['@n<7', '1'],
    ['@n!=7', '135'],
    ['@n:[7]', '2'],
  ])('dialect 2 has %s', async (query, expected) => {
    expect(numbers(await found(s.client, query, ...words('PARAMS 6 tag c-d word DOG seven 7')))).toBe(
      expected,
    );
  });

  test.each([
    ['fox VERBATIM', '3'],
    ['dog INKEYS 2 d:2 d:1', '2'],
    ['dog INFIELDS 1 u', ''],
    ['quick FILTER n 2 +inf', '2'],
    ['* GEOFILTER p 1 1 1 m', '1'],
    ['quick,jump SLOP 0', ''],
    ['jump,quick INORDER', ''],
    ['the,dog NOSTOPWORDS', ''],
  ])('the options in %s', async (command, expected) => {
    const [query, ...options] = words(command);
    expect(numbers(await found(s.client, query!, ...options))).toBe(expected);
  });

  test('a NOSTEM field is not searched by stem, even together with one that is', async () => {
    await must(s.client, 'HSET d:6 u jumps');
    expect(await found(s.client, 'jump')).toEqual(['d:1']);
    expect(await found(s.client, 'jumps')).toEqual(['d:1', 'd:6']);
  });

  test('ranks by BM25', async () => {
    const [total, ...hits] = (await s.client.send(
      ...words('FT.SEARCH i dog WITHSCORES NOCONTENT'),
    )) as string[];
    expect([total, hits[0], hits[2]]).toEqual([2, 'd:3', 'd:2']);
    expect(Number(hits[1])).toBeCloseTo(0.8025915, 6);
    expect(Number(hits[3])).toBeCloseTo(0.6099695, 6);
    expect(await ranked(s.client, 'dog ~(quick)=>{$weight: 5}', 'DIALECT', 2)).toEqual(['d:2', 'd:3']);
  });

  test('sorts missing values last in both directions', async () => {
    expect(await ranked(s.client, 'dog | mail', 'SORTBY', 'n')).toEqual(['d:1', 'd:2', 'd:3']);
    expect(await ranked(s.client, 'dog | mail', 'SORTBY', 'n', 'DESC')).toEqual(['d:2', 'd:1', 'd:3']);
    expect(await s.client.send(...words('FT.SEARCH i * SORTBY t DESC LIMIT 1 1 RETURN 3 x AS z'))).toEqual([
      4,
      'd:3',
      ['z', 'y'],
    ]);
  });

  test('replies in both protocols', async () => {
    const command = words('FT.SEARCH i @n:[1 2] WITHSORTKEYS SORTBY n RETURN 2 n p');
    command.splice(2, 2, '@n:[1 2]');
    expect(await s.client.send(...command)).toEqual([1, 'd:1', '#1.5', ['n', '1.5', 'p', '1,1']]);
    const client = await s.server.connect();
    onTestFinished(() => client.close());
    await client.send('HELLO', 3);
    expect((await client.raw(...command)).toString().replaceAll('\r\n', ' ')).toBe(
      '%5 +attributes *0 +format +STRING +results *1 %4 +id $3 d:1 +sortkey $4 #1.5 +extra_attributes ' +
        '%2 $1 n $3 1.5 $1 p $3 1,1 +values *0 +total_results :1 +warning *0 ',
    );
  });

  test('FT.INFO has its fields where clients look for them, and reports the key that was left out', async () => {
    const reply = (await s.client.send('FT.INFO', 'i')) as unknown[];
    expect([reply[0], reply[2], reply[4], reply[6], reply[8], reply[9]]).toEqual([
      ...words('index_name index_options index_definition attributes num_docs'),
      4,
    ]);
    expect(pairs((await indexInfo(s.client))['Index Errors'])).toMatchObject({
      'indexing failures': 1,
      'last indexing error': "Invalid numeric value: 'x'",
      'last indexing error key': 'd:4',
    });
    expect(await s.client.send('INFO')).toContain('search_total_indexed_documents:4\r\n');
  });

  test('FT.TAGVALS and FT.EXPLAIN', async () => {
    expect(await s.client.send('FT.TAGVALS', 'i', 'g')).toEqual(['', 'a b', 'c-d']);
    expect(await s.client.send('FT.EXPLAIN', 'i', "( (@u:'quick fox') (-@g:{a}) )")).toBe(
      'INTERSECT {\n  @u:INTERSECT {\n    @u:quick\n    @u:fox\n  }\n  NOT{\n    TAG:@g {\n      a\n    }\n  }\n}\n',
    );
  });

  test.each([
    ...['@alice', '-x7Kq', 'Q3 - plans', 'report (final).pdf', 'files/a%20b', '~/[a];b', '2*3'],
    ...['$5.00', 'US$', '"a" side', '"open', "'90s 'hits", "w'out"],
  ])('finds the tag %s without escapes', async (tag) => {
    await must(s.client, ['HSET', 'd:9', 'g', tag]);
    for (const dialect of [1, 2])
      for (const query of [`@g:{${tag}}`, `@g:{${tag}*}`, `@g:{ "x|y" | ${tag} | z }`])
        expect(await s.client.send('FT.SEARCH', 'i', query, 'NOCONTENT', 'DIALECT', dialect)).toEqual([
          1,
          'd:9',
        ]);
  });

  test.each([
    ['@g:{c @g:{d}', 'Syntax error at offset 9 near g'],
    ['@g:{c', 'Syntax error'],
    ['@g:{*}', 'Syntax error'],
    ['@g:{$none}', 'No such parameter `none`'],
    ['(dog', 'Syntax error'],
    ['@zz:{a}', 'Unknown field at offset 0 near zz'],
    ['@g:(a)', 'Expected a TEXT field at offset 0 near g'],
    ['@n:[a 1]', 'Bad lower range: a'],
    ['@p:[1 91 1 m]', 'Invalid GeoFilter'],
    ['$none', 'No such parameter `none`'],
    ['ismissing(@n)', 'INDEXMISSING'],
    ['@t:""', 'INDEXEMPTY'],
    ['dog=>{$phonetic: true}', 'not supported'],
    ['('.repeat(200), 'limited to 128 levels'],
    ['x '.repeat(9000), 'limited to 8192 clauses'],
    ['x'.repeat(600_000), 'limited to 524288 bytes'],
  ])('refuses query %#', async (query, error) => {
    expect(await s.client.send('FT.SEARCH', 'i', query, 'DIALECT', 2)).toMatchObject(failsWith(error));
  });

  test.each([
    ['FT.SEARCH i * HIGHLIGHT FIELDS 1 zz', 'Property `zz` is not in schema'],
    ['FT.SEARCH i * SCORER NOSUCH', 'No such scorer NOSUCH'],
    ['FT.SEARCH i * FORMAT EXPAND', 'FORMAT EXPAND is not supported'],
    ['FT.SUGADD k word 1', 'search does not support suggestions'],
    ['FT.SEARCH i * NOSUCH', 'Unknown argument `NOSUCH`'],
    ['FT.SEARCH i * LIMIT 0', 'Bad arguments for LIMIT'],
    ['FT.SEARCH i * SORTBY zz', 'Property `zz` not loaded nor in schema'],
    ['FT.SEARCH no *', 'no such index'],
    ['FT.DROPINDEX no', 'Unknown Index name'],
    ['FT.CREATE i SCHEMA t TEXT', 'Index already exists'],
    ['FT.CREATE j LANGUAGE german SCHEMA t TEXT', 'LANGUAGE german is not supported'],
    ['FT.CREATE j SCHEMA t TEXT PHONETIC dm:en', 'PHONETIC is not supported'],
    ['FT.CREATE j SCHEMA t TEXT t TAG', 'Duplicate field in schema - t'],
    ['FT.CREATE j ON JSON SCHEMA $[ TAG', 'Invalid JSONPath'],
    ['FT.CREATE j SCHEMA v VECTOR FLAT 2 DIM 2', 'Missing mandatory parameter'],
    ['FT.ALTER i SCHEMA ADD y TAG z NOSUCH', 'Invalid field type for field `z`'],
  ])('refuses %s, and changes nothing', async (command, error) => {
    expect(await s.client.send(...words(command))).toMatchObject(failsWith(error));
    expect(await s.client.send('FT._LIST')).toEqual(['i']);
    expect((await indexInfo(s.client)).attributes).toHaveLength(5);
  });
});

test('JSON paths give single values, arrays and several matches', async () => {
  const first = {
    name: 'Ada King',
    tags: ['a,b', true],
    notes: [{ text: 'red' }, { text: 'wine' }],
    n: [1, 10],
  };
  await must(
    s.client,
    'FT.CREATE i ON JSON SCHEMA $.name AS name TEXT $.tags AS tags TAG $..text AS notes TEXT $.n AS n NUMERIC',
    ['JSON.SET', 'j:1', '$', JSON.stringify(first)],
    ['JSON.SET', 'j:2', '$', '{"name":null,"text":"red wine","n":5}'],
    ['JSON.SET', 'j:bad', '$', '{"n":"5"}'],
    'HSET hash name Ada',
  );
  expect(await found(s.client, '*')).toEqual(['j:1', 'j:2']);
  expect(await found(s.client, '@tags:{a\\,b} @tags:{true} @n:[9 11] @notes:(red wine)')).toEqual(['j:1']);
  expect(await found(s.client, '"red wine" | @n:[2 9]')).toEqual(['j:2']);
  expect(await s.client.send('FT.SEARCH', 'i', 'ada')).toEqual([1, 'j:1', ['$', JSON.stringify(first)]]);
  expect(await s.client.send(...words('FT.SEARCH i ada RETURN 5 name $.notes[0] AS note nothing'))).toEqual([
    1,
    'j:1',
    ['name', 'Ada King', 'note', '{"text":"red"}'],
  ]);
});

test('a prefix finds all its words', async () => {
  await must(
    s.client,
    'FT.CREATE i SCHEMA t TEXT',
    ...Array.from({ length: 1000 }, (_, i) => `HSET k${i} t word${i}`),
  );
  expect(await found(s.client, 'word*')).toHaveLength(1000);
});

test('a circle finds what GEOSEARCH finds, anywhere on the map', async () => {
  const random = randomNumbers(7);
  await must(s.client, 'FT.CREATE i SCHEMA p GEO');
  for (const [longitude, latitude] of [
    [0, 0],
    [179.9, 40],
    [-180, -74],
    [13, 83],
  ] as const) {
    const points = Array.from({ length: 150 }, (_, i) => {
      const east = longitude + (random() - 0.5) * 8;
      return [((east + 540) % 360) - 180, latitude + (random() - 0.5) * 4, `${longitude}:${i}`] as const;
    });
    await must(
      s.client,
      ['GEOADD', 'points', ...points.flat()],
      ...points.map(([x, y, key]) => `HSET ${key} p ${x},${y}`),
    );
    for (const km of [30, 110, 700]) {
      const near = await s.client.send(
        'GEOSEARCH',
        'points',
        'FROMLONLAT',
        longitude,
        latitude,
        'BYRADIUS',
        km,
        'km',
      );
      expect(await found(s.client, `@p:[${longitude} ${latitude} ${km} km]`)).toEqual(
        (near as string[]).sort(),
      );
    }
  }
});

test('SCORE_FIELD ranks the results of a query without words', async () => {
  await must(s.client, 'FLUSHALL', 'FT.CREATE i SCORE_FIELD r SCHEMA r NUMERIC g TAG');
  await must(s.client, 'HSET low r 0.1 g x', 'HSET high r 0.9 g x', 'HSET middle r 0.5 g x');
  for (const query of ['*', '@g:{x}', '@r:[0 1]'])
    expect(await ranked(s.client, query)).toEqual(['high', 'middle', 'low']);
});
