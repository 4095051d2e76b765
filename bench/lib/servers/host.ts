/** The machine that the benchmark runs on. */
import { readFileSync } from 'node:fs';
import { cpus, loadavg, release, totalmem } from 'node:os';
import type { HostInfo } from '../report/results.js';

export function hostInfo(): HostInfo {
  return {
    cpu: cpus()[0]?.model.trim() ?? 'unknown CPU',
    cores: cpus().length,
    memoryGb: Math.round(totalmem() / 2 ** 30),
    kernel: release(),
    node: process.versions.node,
    loadAverage: Math.round(loadavg()[0]! * 100) / 100,
  };
}

/** Cores this process may run on, from the kernel's list of ranges such as 0-3,8. */
export function allowedCores(): Set<number> {
  const list = /^Cpus_allowed_list:\s*(\S+)$/m.exec(readFileSync('/proc/self/status', 'utf8'))?.[1] ?? '0';
  const out = new Set<number>();
  for (const range of list.split(',')) {
    const [from, to] = range.split('-').map(Number);
    for (let core = from!; core <= (to ?? from!); core++) out.add(core);
  }
  return out;
}
