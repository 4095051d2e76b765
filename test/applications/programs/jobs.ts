/** What the programs for Node have in common. tenant.ts describes their input and output. */
import { appendFileSync } from 'node:fs';
import { createInterface } from 'node:readline';

export const isWorker = process.argv[2] === 'work';

export function record(job: string): void {
  appendFileSync(process.env.DONE!, `${job}\n`);
}

export async function produce(add: (job: string) => Promise<unknown>): Promise<void> {
  for await (const job of createInterface(process.stdin))
    console.log(
      await add(job).then(
        () => 'OK',
        (error) => JSON.stringify(`${error}`),
      ),
    );
}
