/** Runs the nodes of a local cluster or group until a signal arrives. */
import { NODE_USER } from '../../../acl/acl.js';
import { monotonicMs } from '../../../base/clock.js';
import { counted } from '../../../base/counted.js';
import type { Access } from '../../../client/connection.js';
import { openAddon } from '../../../native/addon.js';
import { nodePassword } from '../../../node/shared-users.js';
import type { Report } from '../../report.js';
import {
  type Kind,
  type Manifest,
  parameterValue,
  prepareNodes,
  resolveManifest,
  type StartOptions,
  saveManifest,
} from './layout.js';
import { NodeProcess } from './node-process.js';
import { STOP_RETRY_MS } from './stop-retry.js';
import { prepareCertificates, supervisorTls } from './tls.js';

export const WAIT_MS = 60_000;
const SLOW_STOP_MS = 5000;
/** npm forwards a signal that the terminal has already sent to the whole process group. */
const DUPLICATE_SIGNAL_MS = 1000;

export interface Running {
  readonly manifest: Manifest;
  readonly nodes: readonly NodeProcess[];
  readonly access: Access;
}

/**
 * Calls `bringUp` once all nodes accept clients. Returns false if a node did not shut down cleanly.
 * @throws ToolError if a node did not start
 */
export async function superviseNodes(
  report: Report,
  kind: Kind,
  options: StartOptions,
  serverArguments: readonly string[],
  bringUp: (running: Running) => Promise<void>,
): Promise<boolean> {
  // Reports an unsupported system or runtime once, before any node is started.
  openAddon();
  const manifest = resolveManifest(options, serverArguments, kind);
  const layouts = prepareNodes(options.dir, manifest);
  if (manifest.tls) await prepareCertificates(options.dir, manifest.host, manifest.parameters);
  const signalled = stopSignal(() => {
    for (const node of nodes) node.stop('SIGKILL');
  });
  report.step(`Starting ${counted(layouts.length, 'node')} in ${options.dir}`);
  const nodes = layouts.map((layout) => new NodeProcess(layout, report));
  const ended = Promise.all(nodes.map((node) => node.ended));
  const started = async () => {
    await Promise.all(nodes.map(({ ready }) => ready));
    // Save the manifest only after the nodes have started, so that a port in use or an invalid parameter is not
    // stored.
    await saveManifest(options.dir, manifest);
    const { layout } = nodes[0]!;
    const tls = manifest.tls ? supervisorTls(layout.directory, layout.overrides) : null;
    const access = { ...loginOf(manifest), timeoutMs: WAIT_MS, tls };
    await bringUp({ manifest, nodes, access });
  };
  try {
    await Promise.race([signalled, ended, started().then(() => ended)]);
  } finally {
    await stopNodes(report, nodes);
  }
  const clean = await ended;
  const failed = nodes.filter((_, i) => !clean[i]);
  for (const { name, logFile } of failed) report.error(`${name} did not shut down cleanly. See ${logFile}`);
  if (failed.length === 0) report.ok(`${kind === 'group' ? 'Group' : 'Cluster'} stopped.`);
  return failed.length === 0;
}

/** With shared users, the saved password may be retired, and a new node of a group does not accept it yet. */
function loginOf(manifest: Manifest): Pick<Access, 'user' | 'password'> {
  const [busPassword] = parameterValue(manifest, 'cluster-bus-password')?.split(' ') ?? [];
  return busPassword && parameterValue(manifest, 'shared-users')?.toLowerCase() === 'yes'
    ? { user: NODE_USER, password: nodePassword(busPassword) }
    : { user: null, password: parameterValue(manifest, 'requirepass') };
}

/** Resolves at the first signal. A later SIGINT calls `force`. */
function stopSignal(force: () => void): Promise<void> {
  return new Promise((resolve) => {
    let first: number | undefined;
    const onSignal = (signal: NodeJS.Signals): void => {
      // Without a terminal, as under nohup, SIGHUP is ignored.
      if (signal === 'SIGHUP' && !process.stdout.isTTY) return;
      first ??= monotonicMs();
      if (signal === 'SIGINT' && monotonicMs() - first > DUPLICATE_SIGNAL_MS) force();
      resolve();
    };
    for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.on(signal, onSignal);
  });
}

async function stopNodes(report: Report, nodes: readonly NodeProcess[]): Promise<void> {
  const terminate = (): void => {
    for (const node of nodes) node.stop('SIGTERM');
  };
  report.step('Stopping the nodes');
  terminate();
  const retry = setInterval(terminate, STOP_RETRY_MS);
  const notice = setTimeout(() => {
    for (const { name, logFile } of nodes.filter(({ pid }) => pid !== undefined)) {
      report.warning(`Waiting for ${name}; see ${logFile}. Ctrl+C kills it without saving.`);
    }
  }, SLOW_STOP_MS);
  await Promise.allSettled(nodes.map(({ ended }) => ended));
  clearInterval(retry);
  clearTimeout(notice);
}
