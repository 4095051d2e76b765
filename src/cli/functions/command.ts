/** `kvasir functions …`: libraries of functions on a server, or on all primaries of a cluster. */

import type { Command } from 'commander';
import { Deadline } from '../../base/deadline.js';
import { parseInfo } from '../../base/info-text.js';
import { sleep } from '../../base/timers.js';
import { ClusterView } from '../../client/cluster/view.js';
import { Connection, type Requester } from '../../client/connection.js';
import { NodeError, ToolError } from '../../client/errors.js';
import { isClusterNode, isDownWithAllSlots, requireServing } from '../../client/info.js';
import {
  addAccessOptions,
  addServerOptions,
  endpointOf,
  expandUrl,
  type ServerOptions,
  withAskedPassword,
} from '../access.js';
import { positive } from '../arguments.js';
import { runTool } from '../exit-code.js';
import { processScreen, type Screen } from '../report.js';
import { bundle } from './bundle.js';
import { describeLibrary, type Library, librariesOf } from './libraries.js';

const EXAMPLES = `
Examples:
  kvasir functions deploy rate-limiter.ts
  kvasir functions deploy src/users.ts --host 10.0.0.1 --port 7000 --name users --replace
  kvasir functions deploy counter.lua
  kvasir functions list
`;

const POLL_MS = 100;

interface DeployOptions extends ServerOptions {
  readonly name?: string;
  readonly replace?: boolean;
  readonly check: boolean;
}

export function addFunctionsCommand(program: Command, screen: Screen = processScreen): void {
  const functions = program
    .command('functions')
    .description('manage function libraries on a server, or on every primary of its cluster')
    .addHelpText('after', EXAMPLES);

  const add = (usage: string, description: string): Command =>
    addAccessOptions(addServerOptions(functions.command(usage)))
      .description(description)
      .option('--timeout <ms>', 'timeout for connecting and for each reply', positive, 10_000);

  add('deploy', 'load a library: a Lua file, or a TypeScript or JavaScript file with its imports')
    .argument('<file>', 'entry file that registers the functions')
    .option('--name <name>', 'library name (default: the name in the #! line, or the file name)')
    .option('--replace', 'replace an existing library with the same name')
    .option('--no-check', 'skip type checking')
    .action((file: string, options: DeployOptions) =>
      runTool(screen.err, async () => {
        const { name, source } = await bundle(file, { name: options.name ?? null, check: options.check });
        const load = ['FUNCTION', 'LOAD', ...(options.replace ? ['REPLACE'] : []), source];
        await eachPrimary(options, async (server) => {
          await server.ask(load);
          for (const library of await librariesOf(server, name)) screen.out(libraryLine(server, library));
        });
      }),
    );

  add('list', 'list libraries and their functions').action((options: ServerOptions) =>
    runTool(screen.err, () =>
      eachPrimary(
        options,
        async (server) => {
          for (const library of await librariesOf(server)) screen.out(libraryLine(server, library));
        },
        false,
      ),
    ),
  );

  add('delete', 'delete a library and its functions')
    .argument('<library>')
    .action((library: string, options: ServerOptions) =>
      runTool(screen.err, () => deleteLibrary(screen, library, options)),
    );
}

/** Goes on past a primary that lacks the library, so that an interrupted run can be repeated. @throws ToolError */
async function deleteLibrary(screen: Screen, library: string, options: ServerOptions): Promise<void> {
  let notFound: NodeError | undefined;
  let deleted = false;
  await eachPrimary(options, async (server) => {
    try {
      await server.ask(['FUNCTION', 'DELETE', library]);
    } catch (error) {
      if (!(error instanceof NodeError) || error.detail !== 'ERR Library not found') throw error;
      notFound ??= error;
      return;
    }
    deleted = true;
    screen.out(`${server.name}: deleted ${library}\n`);
  });
  if (!deleted && notFound !== undefined) throw notFound;
}

/** A node that has just started or joined is down for a few seconds. @throws NodeError */
async function waitUntilServing(primary: Requester, deadline: Deadline): Promise<void> {
  for (; ; await sleep(POLL_MS)) {
    const info = parseInfo(String(await primary.request(['CLUSTER', 'INFO'])));
    if (!isDownWithAllSlots(info)) return;
    if (deadline.hasPassed) requireServing(primary.name, info);
  }
}

const libraryLine = ({ name }: Requester, library: Library) => `${name}: ${describeLibrary(library)}\n`;

/**
 * Runs `work` on the server, or on every primary of its cluster. Replicas get functions from their primary,
 * but primaries do not share them.
 */
async function eachPrimary(
  options: ServerOptions,
  work: (server: Requester) => Promise<void>,
  changes = true,
): Promise<void> {
  const { address, access } = endpointOf(await withAskedPassword(expandUrl(options)));
  const server = await Connection.open(address, access);
  try {
    if (!(await isClusterNode(server))) return await work(server);
  } finally {
    server.close();
  }
  await ClusterView.use(address, access, async (view) => {
    const { primaries, absentPrimaries } = view;
    if (absentPrimaries.length > 0)
      throw new ToolError('Some primaries of the cluster are unreachable. Nothing was changed.');
    const deadline = new Deadline(access.timeoutMs);
    for (const { connection } of changes ? primaries : []) await waitUntilServing(connection, deadline);
    // A primary that was down may have been replaced by its replica.
    for (const { connection } of (await view.refresh()).primaries) await work(connection);
  });
}
