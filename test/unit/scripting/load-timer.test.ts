import { expect, onTestFinished, test, vi } from 'vitest';
import { LoadTimer } from '../../../src/scripting/load-timer.js';

test('a library does not time out while the process gets no CPU time', () => {
  onTestFinished(() => void vi.restoreAllMocks());
  const [command, replay] = [new LoadTimer('command'), new LoadTimer('replay')];
  const [now, { user, system }] = [performance.now(), process.cpuUsage()];
  vi.spyOn(performance, 'now').mockReturnValue(now + 60_000);
  expect([command.isOver(), replay.isOver()]).toEqual([false, false]);
  vi.spyOn(process, 'cpuUsage').mockReturnValue({ user: user + 300_000, system });
  expect([command.isOver(), replay.isOver()]).toEqual([true, false]);
  vi.spyOn(process, 'cpuUsage').mockReturnValue({ user: user + 11e6, system });
  expect(replay.isOver()).toBe(true);
});
