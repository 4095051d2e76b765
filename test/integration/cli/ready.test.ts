/** `kvasir ready`, which has a bundle of its own unless it is given options. */
import { expect, onTestFinished, test } from 'vitest';
import { freePort, startKvasir } from '../../support/kvasir.js';
import { KVASIR, ToolProcess } from '../../support/tool-process.js';

test.each([[[]], [['--timeout', '60000']]])(
  'with %j, it exits with 1 and the reason unless the server is ready',
  async (options) => {
    const ready = (url: string) => new ToolProcess([...KVASIR, 'ready', url, ...options]).exited;
    const failure = (text: string) => ({ code: 1, stdout: '', stderr: expect.stringContaining(text) });
    const httpPort = await freePort();
    const url = `http://127.0.0.1:${httpPort}`;
    const server = await startKvasir(['--http-port', `${httpPort}`]);
    onTestFinished(() => server.kill());
    expect(await ready(url)).toEqual({ code: 0, stdout: 'ok\n', stderr: '' });
    await server.stop();
    expect(await ready(url)).toMatchObject(failure(`${httpPort} is not ready: connect ECONNREFUSED`));
    expect(await ready('http:')).toMatchObject(failure('Invalid URL'));
  },
);
