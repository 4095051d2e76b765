/** The constants by which INFO counts scripts and libraries, against the heap that they take on this Node. */
import { expect, test } from 'vitest';
import { createServer } from '../../../dist/bundle/index.js';
import { collectGarbage, heapUsed } from '../../../src/scripting/heap.js';

type Server = ReturnType<typeof createServer>;

const loadScript = async (server: Server, name: string) =>
  server.call('EVALSHA', await server.call<string>('SCRIPT', 'LOAD', `local ${name}`), 0);
const loadLua = (server: Server, name: string) =>
  server.call('FUNCTION', 'LOAD', `#!lua name=${name}\nserver.register_function('${name}', function() end)`);
const loadJs = (server: Server, name: string) =>
  server.call('FUNCTION', 'LOAD', `#!js name=${name}\nserver.registerFunction('${name}', () => 1)`);

test.each([
  ['a script', loadScript, 1000],
  ['a Lua library', loadLua, 300],
  ['a JavaScript library', loadJs, 30],
])('%s is counted at about its size', async (_, load, count) => {
  await using server = createServer({ 'js-functions-enabled': 'yes' });
  await server.listen();
  const loadAndMeasure = async (prefix: string) => {
    for (let i = 0; i < count; i++) await load(server, `${prefix}${i}`);
    const info = await server.call<string>('INFO', 'memory');
    const field = (name: string) => Number(new RegExp(`^${name}:(\\d+)`, 'm').exec(info)![1]);
    collectGarbage();
    return { counted: field('used_memory_vm_total') + field('used_memory_scripts'), used: heapUsed() };
  };
  const before = await loadAndMeasure('a');
  const after = await loadAndMeasure('b');
  const ratio = (after.counted - before.counted) / (after.used - before.used);
  expect(ratio).toBeGreaterThan(0.8);
  expect(ratio).toBeLessThan(1.4);
});
