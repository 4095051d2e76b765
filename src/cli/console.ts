/** `kvasir console HOST:PORT`: the console and /metrics for a Kvasir or Valkey server, on a local port. */
import type { IncomingMessage } from 'node:http';
import type { AddressInfo, Socket } from 'node:net';
import type { Command } from 'commander';
import { strerror } from '../base/errno.js';
import { formatAddress } from '../client/address.js';
import { dial } from '../client/connection.js';
import { ToolError } from '../client/errors.js';
import { CommandTable } from '../commands/registry.js';
import { HttpError } from '../http/errors.js';
import { openAddon } from '../native/addon.js';
import { endsOf } from '../native/tcp-ends.js';
import { type AccessOptions, addTlsOptions, endpointOf, parseServer } from './access.js';
import { runTool } from './exit-code.js';
import type { Terminal } from './terminal.js';

/**
 * Listen on loopback only. The server sees this process as its client, so listening on another address would
 * bypass the server's protected mode.
 */
const HOST = '127.0.0.1';
const CONNECT_TIMEOUT_MS = 5000;
const READ_ONLY =
  'This console is read-only. To edit keys, run commands and move slots, start it with "kvasir console --allow-writes".';

type ConsoleOptions = Omit<AccessOptions, 'timeout'> & {
  readonly httpPort: string;
  readonly allowWrites?: boolean;
};

export function addConsoleCommand(program: Command, terminal: Terminal): void {
  addTlsOptions(program.command('console'))
    .description('serve the web console for a Kvasir or Valkey server; sign in from the browser')
    .argument('[host:port]', 'the server, or any node of a cluster; also as a URL', '127.0.0.1:6379')
    .option('--http-port <port>', `port of the console on ${HOST}; 0 for any free port`, '9121')
    .option('--allow-writes', 'let the console edit keys, run commands and move slots, as the signed-in user')
    .action((target: string, options: ConsoleOptions) =>
      runTool(terminal.err, () => serveConsole(target, options, terminal)),
    );
}

/** The server may take the certificate in place of a password, and every account can reach a loopback port. */
function admitOwnAccount({ err }: Terminal): (request: IncomingMessage) => void {
  const admitted = new WeakSet<Socket>();
  let hasWarned = false;
  return ({ socket }) => {
    if (admitted.has(socket)) return;
    const account = openAddon().accountOfPeer(endsOf(socket));
    if (account === 'unknown' && !hasWarned)
      err(
        'The kernel does not tell which account a connection comes from, so every local account can use this console.\n',
      );
    hasWarned ||= account === 'unknown';
    if (account === 'other')
      throw new HttpError(
        403,
        'This console uses a client certificate, so it serves only the account that started it.',
      );
    admitted.add(socket);
  };
}

async function serveConsole(target: string, options: ConsoleOptions, terminal: Terminal): Promise<void> {
  const server = parseServer(target);
  if (server.password !== undefined)
    throw new ToolError('Leave the credentials out of the URL: you sign in from the browser.');
  const port = Number(options.httpPort);
  if (!/^\d+$/.test(options.httpPort) || port > 65_535)
    throw new ToolError('--http-port must be a number from 0 to 65535');
  const { address, access } = endpointOf({ ...server, ...options, timeout: CONNECT_TIMEOUT_MS });
  // Connect once, so that a wrong address is reported on the command line and not in the browser.
  (await dial(address, access)).destroy();

  const { HttpService } = await import('../http/service.js');
  const service = new HttpService({
    address: () => address,
    connect: () => dial(address, access),
    peerAddress: (node) => node.address,
    peerTls: () => access.tls ?? null,
    allowedHosts: () => [],
    commands: new CommandTable(),
    readOnlyReason: () => (options.allowWrites ? null : READ_ONLY),
    ...(options.cert !== undefined && { admit: admitOwnAccount(terminal) }),
    logError: (message) => terminal.err(`${message}\n`),
  });
  const listener = await service.listen({ host: HOST, port }).catch((error) => {
    throw new ToolError(`cannot listen on ${HOST}:${port}: ${strerror(error)}. Choose another --http-port.`);
  });
  for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => service.close());
  terminal.out(
    `Console for ${formatAddress(address)} at http://${HOST}:${(listener.address() as AddressInfo).port}/\n`,
  );
}
