/** Runs the operator's shell command for one node. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { ToolError } from '../../../client/errors.js';

export type NodeFacts = Readonly<Record<'host' | 'port' | 'id' | 'pid', string>>;

/**
 * Replaces {host}, {port}, {id} and {pid}. The values come from the nodes, so they must not contain shell
 * metacharacters.
 */
export function expandCommand(template: string, facts: NodeFacts): string {
  for (const [name, value] of Object.entries(facts)) {
    if (!/^[\w:][\w.:%-]*$/.test(value))
      throw new ToolError(`A node reports an invalid ${name}: ${JSON.stringify(value)}`);
  }
  // ${port} is the shell's own syntax.
  return template.replace(/(?<!\$)\{(host|port|id|pid)\}/g, (_, name: keyof NodeFacts) => facts[name]);
}

/** The command shares the tool's terminal, so it can ask for a password. @throws ToolError unless it exits with 0 */
export async function runNodeCommand(template: string, facts: NodeFacts, timeoutMs: number): Promise<void> {
  const variables = Object.entries(facts).map(([name, value]) => [
    `KVASIR_NODE_${name.toUpperCase()}`,
    value,
  ]);
  const child = spawn(expandCommand(template, facts), {
    shell: true,
    stdio: 'inherit',
    env: { ...process.env, ...Object.fromEntries(variables) },
  });
  try {
    const [code, signal] = await once(child, 'exit', { signal: AbortSignal.timeout(timeoutMs) });
    if (code !== 0) throw new ToolError(`The command failed with ${signal ?? `exit code ${code}`}.`);
  } catch (error) {
    if ((error as Error).name !== 'AbortError') throw error;
    child.kill();
    child.unref();
    throw new ToolError(`The command did not end within ${timeoutMs / 1000} s, and was sent SIGTERM.`);
  }
}
