import { expect, onTestFinished, test, vi } from 'vitest';
import { LoadTimer } from '../../../src/scripting/load-timer.js';

test('a stored library does not time out while the process gets no CPU time', () => {
  onTestFinished(() => void vi.restoreAllMocks());
  const [command, replay] = [new LoadTimer('command'), new LoadTimer('replay')];
  const [now, { user, system }] = [performance.now(), process.cpuUsage()];
  vi.spyOn(performance, 'now').mockReturnValue(now + 60_000);
  expect([command.isOver(), replay.isOver()]).toEqual([true, false]);
  vi.spyOn(process, 'cpuUsage').mockReturnValue({ user: user + 11e6, system });
  expect(replay.isOver()).toBe(true);
});
