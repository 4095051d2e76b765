/** The parts of a page with the results of `kvasir benchmark`. Its callers run in the package root. */
import { execFileSync } from 'node:child_process';
import type { Results } from '../../../src/cli/benchmark/results.js';
import { formatResults } from '../../../src/cli/benchmark/table.js';
import { hostInfo } from '../servers/host.js';

export function pageHead(title: string, script: string): string {
  const { cpu, cores, node, loadAverage } = hostInfo();
  const date = new Date().toISOString().slice(0, 10);
  const commit = execFileSync('git', ['rev-parse', '--short=8', 'HEAD'], { encoding: 'utf8' }).trim();
  return `# ${title}

\`npm run ${script}\`, ${date}, ${cpu}, ${cores} cores, load average ${loadAverage}, Node ${node}; Kvasir ${commit}.
The servers and the generator share the cores.
`;
}

/** The script's own arguments are added to `options`. Without `servers`, the benchmark starts Kvasir and Valkey. */
export function benchmarkSection(title: string, options: string, servers: readonly string[] = []): string {
  const args = ['benchmark', ...options.split(' '), ...process.argv.slice(2)];
  const results: Results = JSON.parse(
    execFileSync(process.execPath, ['bin/kvasir', ...args, '--json', ...servers], {
      encoding: 'utf8',
      stdio: ['ignore', 'pipe', 'inherit'],
    }),
  );
  if (results.servers.length < 2) throw new Error('Put the valkey-server to compare with on the PATH.');
  return `\n## ${title}\n\n\`kvasir ${args.join(' ')}\`: ${formatResults(results)}`;
}
