import { execFileSync } from 'node:child_process';

/** Runs a shell command without its output. `args` are $0, $1 and so on. The CPU time is that of all its processes. */
export function timeShell(script: string, args: readonly string[]): { elapsedMs: number; cpuMs: number } {
  const startMs = performance.now();
  const times = execFileSync('bash', ['-c', `{ ${script}; } >/dev/null 2>&1 && times`, ...args], {
    encoding: 'utf8',
  });
  const elapsedMs = performance.now() - startMs;
  const seconds = [...times.matchAll(/(\d+)m([\d.]+)s/g)].map(([, m, s]) => 60 * Number(m) + Number(s));
  return { elapsedMs, cpuMs: 1000 * seconds.reduce((sum, part) => sum + part) };
}
