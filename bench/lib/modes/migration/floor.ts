/** The least that a migration does: its bytes pass through a socket into another process's memory. */
import { type ChildProcess, spawn } from 'node:child_process';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';

interface Copier {
  readonly child: ChildProcess;
  nextNumber(): Promise<number>;
}

function startCopier(core: number, ...args: number[]): Copier {
  const script = fileURLToPath(new URL('./copy.js', import.meta.url));
  const child = spawn('taskset', ['-c', `${core}`, process.execPath, script, ...args.map(String)], {
    stdio: ['pipe', 'pipe', 'inherit'],
    // Huge pages, which the server uses too.
    env: { ...process.env, GLIBC_TUNABLES: 'glibc.malloc.hugetlb=1' },
  });
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
  return { child, nextNumber: async () => Number((await lines.next()).value) };
}

/** `copy` returns its duration in ms. The processes start before `use`, and end after it. */
export async function withFloor<T>(
  bytes: number,
  [from, to]: [number, number],
  use: (copy: () => Promise<number>) => Promise<T>,
): Promise<T> {
  const sender = startCopier(from, bytes);
  const receiver = startCopier(to, bytes, await sender.nextNumber());
  try {
    await receiver.nextNumber();
    return await use(async () => {
      const began = performance.now();
      receiver.child.stdin!.write('\n');
      if ((await receiver.nextNumber()) !== bytes) throw new Error('the copy is incomplete');
      return performance.now() - began;
    });
  } finally {
    for (const { child } of [sender, receiver]) child.kill('SIGKILL');
  }
}
