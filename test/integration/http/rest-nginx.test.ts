/** `rest-port` behind nginx, with the configuration in docs/guides/serverless.md. */
import { once } from 'node:events';
import { existsSync, writeFileSync } from 'node:fs';
import { get } from 'node:https';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { codeBlocks, readPage } from '../../docs/pages.js';
import { Certificates } from '../../support/certificates.js';
import { freePort } from '../../support/kvasir.js';
import { restClient, startRestServer } from '../../support/rest.js';
import { ToolProcess, temporaryDirectory } from '../../support/tool-process.js';

const NGINX = '/usr/sbin/nginx';

test.skipIf(!existsSync(NGINX))('large requests and events pass, and protected mode holds', async () => {
  const { server } = await startRestServer();
  const [port, directory, certificates] = [await freePort(), temporaryDirectory(), new Certificates()];
  onTestFinished(() => certificates.remove());
  const example = codeBlocks(readPage('docs/guides/serverless.md'), 'nginx')[0]!
    .replace('8079', new URL(server.rest.url).port)
    .replace('listen 443', `listen 127.0.0.1:${port}`)
    .replaceAll('/etc/nginx/kv', certificates.path('server'));
  const paths = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map(
    (name) => `${name}_temp_path ${name};`,
  );
  writeFileSync(
    join(directory, 'nginx.conf'),
    `daemon off; master_process off; pid pid; events {} http { access_log off; ${paths.join(' ')} ${example} }`,
  );
  new ToolProcess([NGINX, '-p', directory, '-c', 'nginx.conf', '-e', 'stderr']);
  const [url, tls] = [`https://127.0.0.1:${port}`, certificates.client(null)];
  const send = restClient({ url, token: 'secret' });
  await expect
    .poll(() => send('/ping', undefined, tls))
    .toEqual([401, { error: expect.stringContaining('needs a password') }]);

  await server.call('CONFIG', 'SET', 'requirepass', 'secret');
  expect(await send('/set/a%2Fb', 'x'.repeat(2e6), tls)).toEqual([200, { result: 'OK' }]);
  expect(await server.call('STRLEN', 'a/b')).toBe(2e6);
  const [events] = await once(get(`${url}/subscribe/news?_token=secret`, tls), 'response');
  await server.call('PUBLISH', 'news', 'hello');
  await expect.poll(() => `${events.read()}`).toContain('data: message,news,hello');
  events.destroy();
});
