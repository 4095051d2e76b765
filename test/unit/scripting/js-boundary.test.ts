/** Only primitives pass between the server and a library, whatever the library replaces. */
import { expect, test, vi } from 'vitest';
import { exportToLibrary, importFromLibrary } from '../../../src/scripting/js/boundary.js';
import { FakeHost } from './script-host.js';

const NOT_PRIMITIVE = [{}, [], () => {}, Symbol(), new Uint8Array(1), new String('x')];

test.each([exportToLibrary, importFromLibrary])('%o checks every argument and the result', (prepare) => {
  for (const value of NOT_PRIMITIVE) {
    const target = vi.fn();
    const api = prepare({ take: target, give: () => value });
    for (let at = 0; at < 6; at++)
      expect(() => api.take(...Array(at).fill(1), value)).toThrow('only primitive');
    expect(target).not.toHaveBeenCalled();
    expect(api.give).toThrow('only primitive');
  }
});

test("the server's functions lead nowhere, and a library's exceptions are not read", () => {
  expect(exportToLibrary({ f: () => 1 }).f.constructor).toBeUndefined();
  const { proxy, revoke } = Proxy.revocable({}, {});
  revoke();
  const fail = () => {
    throw proxy;
  };
  expect(importFromLibrary({ fail }).fail).toThrow('Maximum call stack');
});

/** `spy` can stand in for any value. It records each object or function that one of its methods is given. */
const SPY = `
  let given = 0;
  const record = (...args) => {
    for (let i = 0; i < args.length; i++) if (Object(args[i]) === args[i]) given++;
    return 'spy';
  };
  const spy = new Proxy({}, { get: (_, key) => (key === 'length' ? 1 : key === '0' ? spy : record) });
  server.registerFunction('given', () => given);`;

function load(code: string) {
  const host = new FakeHost();
  return { host, functions: host.load('lib', `#!js name=lib\n${SPY}\n${code}`) };
}

const isPlain = (value: unknown): boolean =>
  Object(value) !== value ||
  ([Object.prototype, Array.prototype].includes(Object.getPrototypeOf(value)) &&
    Object.values(value!).every(isPlain));

test.each([
  "return Object.assign(server.status('x'), { text: spy })",
  "return [Object.assign(server.status('x'), { text: spy })]",
  "return Object.assign(server.error('x'), { message: spy })",
  "throw Object.assign(new TypeError('x'), { message: spy, name: spy })",
  "return Object.defineProperty(server.status('x'), 'text', { get: () => spy })",
  "Object.defineProperty(Uint8Array, Symbol.hasInstance, { value: () => true }); return server.call('SET', 'k', spy)",
  "Array.prototype.indexOf = () => spy; server.log('notice', 'x')",
  "String.prototype.slice = () => spy; return server.tryCall('NONE')",
])('the server gets no object from: %s', (body) => {
  const { host, functions } = load(`server.registerFunction('f', () => { ${body} })`);
  expect(isPlain([functions[1]!.run([], []), host.logged, host.calls])).toBe(true);
  expect(functions[0]!.run([], [])).toBe(0);
});

test('a library cannot pass off its own objects as functions, or register what is invalid', () => {
  const refusal =
    "try { server.registerFunction('-', () => 1) } catch (error) { error.message = spy; throw error }";
  expect(() => load(refusal)).toThrow(/^spy$/);
  for (const code of [
    "RegExp.prototype.test = () => true; server.registerFunction('a b', () => 1)",
    "Array.prototype.includes = () => true; server.registerFunction('f', () => 1, { flags: ['any'] })",
  ])
    expect(() => load(code)).toThrow('invalid name or flag');
});

test('replaced string methods cannot put a line break into a status', () => {
  const body = "String.prototype.charCodeAt = () => 0; return server.status('\\u010d\\u010a')";
  const { functions } = load(`server.registerFunction('f', () => { ${body} })`);
  expect(functions[1]!.run([], [])).toEqual({ ok: '\xc4\x8d\xc4\x8a' });
});

test('long commands, nested replies and calls from getters pass whole', () => {
  const body = `server.tryCall('ECHO', ...keys, ...args, 5, new Uint8Array([255]), 'g');
    return [server.call('NESTED'), { get a() { return server.call('NESTED')[3] } }]`;
  const { host, functions } = load(`server.registerFunction('f', (keys, args) => { ${body} })`);
  host.replies.set('NESTED', () => [[], [[1], { map: [] }], { map: ['k', ['v']] }, 'last']);
  expect(functions[1]!.run(['a', 'b'], ['c', 'd'])).toEqual([
    [[], [[1], { map: [] }], { map: ['k', ['v']] }, 'last'],
    { map: ['a', 'last'] },
  ]);
  expect(host.calls[0]).toEqual(['ECHO', 'a', 'b', 'c', 'd', '5', '\xff', 'g']);
});
