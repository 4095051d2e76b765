/** The part of --misses that runs the generated application, with each policy, with and without a tier. */
import type { ModeSettings } from '../../options.js';
import { markdownTable, provenance, publish, serverName, versions } from '../../report/format.js';
import { infoField } from '../../servers/resp.js';
import { BenchServer, type ServerProgram } from '../../servers/server.js';
import { APPLICATION, Application, KINDS } from './application.js';

const ROOM_MB = 16;
const TURNOVERS = 15;
const TIER = ['--tier-dir', '/var/tmp', '--tier-size', '320mb'];

async function measure(
  program: ServerProgram,
  policy: string,
  hasTier: boolean,
  { cores, seconds }: ModeSettings,
): Promise<Record<string, string>> {
  const args = `--maxmemory ${ROOM_MB}mb --maxmemory-policy allkeys-${policy} --latency-tracking no`.split(
    ' ',
  );
  const server = await BenchServer.start(program, cores.join(), hasTier ? [...args, ...TIER] : args);
  try {
    const figure = async (name: string) =>
      Number(infoField(await server.client.command('INFO', 'everything'), name) ?? 0);
    await server.client.command(
      'CONFIG',
      'SET',
      'maxmemory',
      `${(await figure('used_memory')) + ROOM_MB * 2 ** 20}`,
    );
    const { misses, stalePages } = await new Application(server.client).run(TURNOVERS * seconds);
    return {
      Server: `${serverName(program.id)} ${policy}${hasTier ? ', tier' : ''}`,
      ...Object.fromEntries(KINDS.map((kind) => [`Missed ${kind}, %`, misses[kind].toFixed(2)])),
      'Stale pages, %': stalePages.toFixed(1),
      'Disk reads': `${await figure('tier_reads')}`,
    };
  } finally {
    server.kill();
  }
}

/** The applications mostly wait, so all run at once. */
export async function applicationBench(settings: ModeSettings): Promise<void> {
  const { programs, seconds, folder } = settings;
  const rows = programs.flatMap((program) =>
    program.id === 'kvasir'
      ? ['lru', 'lfu', 'adaptive'].flatMap((policy) =>
          [false, true].map((hasTier) => measure(program, policy, hasTier, settings)),
        )
      : ['lru', 'lfu'].map((policy) => measure(program, policy, false, settings)),
  );
  const { requestsPerS, pages, tags, visitors, users } = APPLICATION;
  publish(folder, 'misses-application.md', [
    '# Cache misses of a generated application',
    `${provenance(`--misses --seconds ${seconds} --only application`)}; ${versions(programs)}.`,
    markdownTable(await Promise.all(rows)),
    '## Method',
    `Each server has room for ${ROOM_MB} MB, and gets ${requestsPerS} requests a second for ${TURNOVERS * seconds} s. ` +
      `A request reads one of ${pages} pages of 100 B to 2 MB and one of ${users} hashes, renews the session and counts the rate of one of ${visitors} current visitors, and queues a job. ` +
      `A stored page joins the set of one of ${tags} tags, and one tag a second is purged. ` +
      'A miss is an access to a key that was stored and then evicted. Stale pages are those that are left after a purge of all tags at the end.',
  ]);
}
