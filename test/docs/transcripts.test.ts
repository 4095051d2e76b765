/**
 * Replays the manual's `valkey` code blocks. Each section of a page gets fresh servers.
 *
 *   > GET k                       goes to a server with default settings
 *   7000> GET k                   goes to the section's `kvasir-server --port 7000 ...` or `valkey-server --port 7000 ...`
 *   ```valkey retry=INFO,ROLE     in this section, these commands are sent until the reply matches
 *
 * In a reply, `…` matches anything, and `<some-name>` captures a word for later commands. Ports are replaced by free ones.
 */

import { expect, onTestFinished, test } from 'vitest';
import { splitWords } from '../../src/config/quoting.js';
import { freePort, startKvasir } from '../support/kvasir.js';
import { type RespClient, RespError, type RespValue, SimpleString } from '../support/resp-client.js';
import { findValkeyServer, startValkey } from '../support/valkey.js';
import { codeBlocks, PAGES, readPage } from './pages.js';

const valkey = findValkeyServer();
const PLACEHOLDER = /<[a-z-]+>/g;

/** A reply as valkey-cli prints it. */
function formatReply(reply: RespValue): string {
  if (reply === null) return '(nil)';
  if (reply instanceof SimpleString) return reply.text;
  if (reply instanceof RespError) return `(error) ${reply.message}`;
  if (typeof reply === 'string')
    return reply.includes('\n') ? reply.replaceAll('\r', '').trim() : `"${reply.replace(/["\\]/g, '\\$&')}"`;
  if (!Array.isArray(reply)) return `(integer) ${reply}`;
  return (
    reply.map((item, i) => `${i + 1}) ${formatReply(item).replaceAll('\n', '\n   ')}`).join('\n') ||
    '(empty array)'
  );
}

function replyPattern(expected: string) {
  const literal = expected.replace(/[.*+?^${}()|[\]\\]/g, '\\$&');
  return new RegExp(`^${literal.replace(/\n?…\n?/g, '.*').replace(PLACEHOLDER, '(\\w+)')}$`, 's');
}

class Session {
  /** Ports and placeholders as the page writes them, and their real values. */
  readonly #values = new Map<string, string>();
  readonly #clients = new Map<string, RespClient>();

  async startServer(program: string, prompt: string, options: string) {
    const busPort = /--cluster-port (\d+)/.exec(options)?.[1];
    if (busPort !== undefined) this.#values.set(busPort, `${await freePort()}`);
    const args = splitWords(this.#substitute(options))!;
    const server = await (program === 'valkey' ? startValkey(valkey!, args) : startKvasir(args));
    onTestFinished(() => server.stop());
    const client = await server.connect({ statuses: true });
    onTestFinished(() => client.close());
    this.#values.set(prompt, `${server.port}`);
    this.#clients.set(prompt, client);
  }

  async replay(exchange: string, retried: string[]) {
    const [, prompt, command, expected] = /^(\d*)> (.*)\n([\s\S]*)/.exec(exchange)!;
    if (prompt === '' && !this.#clients.has('')) await this.startServer('kvasir', '', '');
    const wanted = this.#substitute(expected!.trim());
    const pattern = replyPattern(wanted);
    let reply = '';
    const send = async () => {
      reply = formatReply(await this.#clients.get(prompt!)!.send(...splitWords(this.#substitute(command!))!));
      return reply;
    };
    if (retried.includes(command!.split(' ')[0]!))
      await expect.poll(send, { message: command! }).toMatch(pattern);
    else expect(await send(), command).toMatch(pattern);
    for (const [i, name] of (wanted.match(PLACEHOLDER) ?? []).entries())
      this.#values.set(name, pattern.exec(reply)![i + 1]!);
  }

  #substitute(text: string) {
    return text.replace(/<[a-z-]+>|\b\d+\b/g, (word) => this.#values.get(word) ?? word);
  }
}

for (const page of PAGES) {
  for (const section of readPage(page).split(/^## /m)) {
    const transcript = codeBlocks(section, 'valkey').join('');
    if (transcript === '') continue;
    const servers = [...section.matchAll(/^(kvasir|valkey)-server --port (\d+)(.*)/gm)];
    const retried = (section.match(/(?<=^```valkey retry=).*/gm) ?? []).flatMap((list) => list.split(','));
    const lacksPeer = valkey === undefined && servers.some(([, program]) => program === 'valkey');
    test.skipIf(lacksPeer)(`${page}: ${section.split('\n', 1)[0]}`, async () => {
      const session = new Session();
      for (const [, program, port, options] of servers) await session.startServer(program!, port!, options!);
      for (const exchange of transcript.split(/^(?=\d*> )/m)) await session.replay(exchange, retried);
    });
  }
}
