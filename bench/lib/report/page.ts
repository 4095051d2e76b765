/** The report of a run of scenarios, for the terminal and for bench/results/latest.md. */
import { comparisonTable, LEGEND } from './comparison.js';
import { alignedTable } from './format.js';
import type { BenchResults } from './results.js';

export function sections<T extends { section: string }>(results: readonly T[]): Map<string, T[]> {
  const out = new Map<string, T[]>();
  for (const r of results) {
    const list = out.get(r.section);
    if (list) list.push(r);
    else out.set(r.section, [r]);
  }
  return out;
}

function caption(results: BenchResults): string[] {
  const { host, settings } = results;
  // Long scenarios run fewer rounds than --rounds asks for.
  const rounds = new Set(results.scenarios.map((s) => s.kvasir.samples.length));
  const withRedis = results.scenarios.some(({ redis }) => redis !== null);
  const lines = results.servers
    .filter(({ id }) => id !== 'redis' || withRedis)
    .map((s) => `${s.id}: ${s.version.replace(/ bits=.*/, '')}`);
  lines.push(
    `${host.cpu}, ${host.cores} cores, ${host.memoryGb} GB, Linux ${host.kernel}, Node ${host.node}, ${results.date}`,
    `Server on core ${settings.serverCore}, load on core ${settings.loadCore} (${[...new Set(results.scenarios.map((s) => s.load))].join(', ')}); ` +
      `medians of alternating rounds: ${[...rounds].join(' or ')}; ` +
      `50 clients and ${settings.keys} keys of 16 B with values of ${settings.valueSize} B unless the scenario has its own.`,
  );
  if (host.loadAverage > 0.5)
    lines.push(`The machine was not idle at the start (load average ${host.loadAverage}).`);
  return lines;
}

export function textReport(results: BenchResults): string {
  const tables = [...sections(results.scenarios)].flatMap(([title, list]) => [
    title,
    comparisonTable(list, alignedTable),
  ]);
  return `${tables.join('\n\n')}\n\n${caption(results).join('\n')}\n${LEGEND}\n`;
}

/** One section's table, and the command and hardware that produced it. */
function markdownSection(title: string, results: BenchResults): string {
  const { scenarios, settings } = results;
  const names = scenarios.map(({ name }) => name).join(',');
  return [
    `## ${title}`,
    '',
    comparisonTable(scenarios),
    '',
    '<details><summary>Command and hardware</summary>',
    '',
    `- \`npm run bench -- --rounds ${settings.rounds} --seconds ${settings.seconds} --warmup ${settings.warmup} --only ${names}\``,
    ...caption(results).map((text) => `- ${text}`),
    '',
    '</details>',
  ].join('\n');
}

/** The page with the sections in `titles`, in that order. Those not measured now are kept from the `previous` page. */
export function markdownReport(results: BenchResults, titles: readonly string[], previous = ''): string {
  const page = new Map<string, string>();
  for (const section of previous.split(/^(?=## )/m).slice(1))
    page.set(section.slice('## '.length, section.indexOf('\n')), section.trimEnd());
  for (const [title, scenarios] of sections(results.scenarios))
    page.set(title, markdownSection(title, { ...results, scenarios }));
  return `${['# Kvasir compared with Valkey', LEGEND, ...titles.flatMap((title) => page.get(title) ?? [])].join('\n\n')}\n`;
}
