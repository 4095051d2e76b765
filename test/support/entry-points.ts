/** The ways to run a server, behind one interface, so that a test runs against all of them. */
import { createServer } from 'kvasir';
import { KvasirProcess } from './kvasir-process.js';

export interface LaunchedServer {
  /** Rejects if the server ends before it serves. */
  readonly ready: Promise<unknown>;
  /** Resolves when a server that was ready has ended. */
  readonly ended: Promise<'clean' | 'failed'>;
  /** Stops the server cleanly: with SIGTERM, or with close(). */
  stop(): Promise<void>;
  /** Ends the server without saving. */
  discard(): Promise<void>;
}

type Launch = (dir: string, port: number, options: Record<string, string>) => Promise<LaunchedServer>;

const standalone: Launch = async (dir, port, options) => {
  const args = Object.entries(options).flatMap(([name, value]) => [`--${name}`, value]);
  const child = await KvasirProcess.launch(dir, args, { port });
  return {
    ready: child.ready(),
    ended: child.exited.then((code) => (code === 0 ? 'clean' : 'failed')),
    stop: () => child.kill('SIGTERM'),
    discard: () => child.kill(),
  };
};

function embedded(worker: boolean): Launch {
  return async (dir, port, options) => {
    const server = createServer({ dir, port, worker, save: '', loglevel: 'nothing', ...options });
    return {
      ready: server.listen(),
      ended: new Promise((resolve) =>
        server.on('error', () => resolve('failed')).on('close', () => resolve('clean')),
      ),
      stop: () => server.close(),
      discard: () => server.close({ save: false }),
    };
  };
}

export const ENTRY_POINTS: [name: string, launch: Launch][] = [
  ['standalone', standalone],
  ['embedded', embedded(false)],
  ['embedded in a worker', embedded(true)],
];
