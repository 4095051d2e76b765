import { EventEmitter } from 'node:events';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import type { BusSocket } from '../../../src/bus/bus-socket.js';
import { Handshakes } from '../../../src/bus/handshakes.js';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

/** Queues `count` connections. Returns the sockets of those that have started. */
function begin(count: number, wanted: (i: number) => boolean = () => true): EventEmitter[] {
  const handshakes = new Handshakes();
  const sockets: EventEmitter[] = [];
  for (let i = 0; i < count; i++) {
    handshakes.add(() => {
      if (!wanted(i)) return null;
      const socket = new EventEmitter();
      sockets.push(socket);
      return socket as BusSocket;
    });
  }
  return sockets;
}

test('two run at a time, and the next starts when one completes or fails', () => {
  const sockets = begin(5);
  expect(sockets).toHaveLength(2);
  sockets[1]!.emit('connect');
  sockets[1]!.emit('secureConnect');
  expect(sockets).toHaveLength(3);
  sockets[1]!.emit('close');
  expect(sockets).toHaveLength(3);
  sockets[0]!.emit('close');
  expect(sockets).toHaveLength(4);
});

test('a longer queue allows more concurrent handshakes', () => {
  const sockets = begin(1000);
  expect(sockets.length).toBeGreaterThanOrEqual(15);
  expect(sockets.length).toBeLessThan(20);
});

test('a cancelled connection does not count against the limit', () => {
  const sockets = begin(4, (i) => i !== 1);
  expect(sockets).toHaveLength(2);
  sockets[0]!.emit('close');
  expect(sockets).toHaveLength(3);
});

test('an unanswered connection blocks the queue for 200 ms, a stalled handshake for 2 s', () => {
  const sockets = begin(10);
  sockets[0]!.emit('connect');
  vi.advanceTimersByTime(199);
  expect(sockets).toHaveLength(2);
  vi.advanceTimersByTime(1);
  expect(sockets).toHaveLength(3);
  sockets[2]!.emit('connect');
  vi.advanceTimersByTime(1799);
  expect(sockets).toHaveLength(3);
  vi.advanceTimersByTime(1);
  expect(sockets).toHaveLength(4);
});
