import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryDirectory } from './tool-process.js';

/** The environment in which a server believes that it has this memory limit. Nothing enforces it. */
export function cgroupOf(bytes: number): { LD_PRELOAD: string; FAKE_CGROUP: string } {
  const directory = temporaryDirectory();
  const library = join(directory, 'fake-cgroup.so');
  execFileSync('cc', ['-shared', '-fPIC', join(import.meta.dirname, 'fake-cgroup.c'), '-o', library]);
  writeFileSync(join(directory, 'cgroup'), '0::/\n');
  writeFileSync(join(directory, 'memory.max'), `${bytes}\n`);
  return { LD_PRELOAD: library, FAKE_CGROUP: directory };
}
