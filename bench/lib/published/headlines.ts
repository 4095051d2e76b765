/** `npm run bench:headlines`: writes the results of `kvasir benchmark` that the README cites. It runs in the package root. */
import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import type { Results } from '../../../src/cli/benchmark/results.js';
import { formatResults } from '../../../src/cli/benchmark/table.js';
import { hostInfo } from '../servers/host.js';

const PAGE = 'bench/results/headlines.md';
/** The options of each section. The script's own arguments are added to all. */
const SECTIONS = {
  'Without persistence': '--keys 1000000 --seconds 1.5',
  'Both with an AOF, values of 64 B': '--persistence aof --commands set',
  'Both with an AOF, values of 4 KB': '--persistence aof --commands set --value-size 4096 --keys 20000',
  'Default settings, values of 64 B': '--persistence defaults --commands set',
  'Default settings, values of 4 KB': '--persistence defaults --commands set --value-size 4096 --keys 20000',
  'Applications at full speed': '--workload all',
  'Applications at 500 requests a second': '--workload all --rate 500 --seconds 4',
};

const { cpu, cores, node, loadAverage } = hostInfo();
const date = new Date().toISOString().slice(0, 10);
const commit = execFileSync('git', ['rev-parse', '--short=8', 'HEAD'], { encoding: 'utf8' }).trim();
let page = `# Headline rates

\`npm run bench:headlines\`, ${date}, ${cpu}, ${cores} cores, load average ${loadAverage}, Node ${node}; Kvasir ${commit}.
The servers and the generator share the cores.
`;
for (const [title, options] of Object.entries(SECTIONS)) {
  const args = ['benchmark', ...options.split(' '), ...process.argv.slice(2)];
  const results: Results = JSON.parse(
    execFileSync(process.execPath, ['bin/kvasir', ...args, '--json'], {
      encoding: 'utf8',
      stdio: ['ignore', 'pipe', 'inherit'],
    }),
  );
  if (results.servers.length < 2) throw new Error('Put the valkey-server to compare with on the PATH.');
  page += `\n## ${title}\n\n\`kvasir ${args.join(' ')}\`: ${formatResults(results)}`;
  // A later failure leaves the finished sections.
  writeFileSync(PAGE, page);
}
console.log(page);
