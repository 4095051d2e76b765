/** A child process of the scale benchmark: it runs the embedded servers that its parent asks for. */
import { createRequire } from 'node:module';
import type * as Kvasir from '../../../../src/index.js';

export interface HostRequest {
  /** The root of the built package. */
  readonly root: string;
  readonly servers: readonly Kvasir.ServerOptions[];
}

process.once('disconnect', () => process.kill(process.pid, 'SIGKILL'));
process.once('message', async ({ root, servers }: HostRequest) => {
  const { createServer } = createRequire(`${root}/`)('kvasir') as typeof Kvasir;
  for (const options of servers) await createServer(options).listen();
  process.send!('listening');
});
