/** Refuses a start that would pass over the file of a clean stop. A full sync or the next save would then destroy it. */
import { ServerError } from '../base/server-error.js';
import { filesOf, sealOf } from '../shard/file-marks.js';
import type { ShardHost } from '../shard/host.js';
import type { Verdict } from '../shard/recover.js';
import type { NodeDependencies } from './server-host.js';

/** Called after the load, before the record of the stop is erased. @throws ServerError */
export function checkSeal(
  { aof, config, log, rdb }: NodeDependencies,
  host: ShardHost,
  verdict: Verdict,
): void {
  const seal = verdict === 'used-standalone' ? null : host.unloadedSeal;
  const loadsAof = config.bool('appendonly');
  if (seal === null || seal !== sealOf(loadsAof ? [rdb.path] : filesOf(aof.listedPaths))) return;
  const sealed = config.str(loadsAof ? 'dbfilename' : 'appenddirname');
  const [now, before] = loadsAof ? ['yes', 'no'] : ['no', 'yes'];
  const problem = `The last stop left this node's data in ${sealed}, which appendonly ${now} does not load.`;
  log.warning(
    `${problem} Start with appendonly ${before}, and then use CONFIG SET appendonly ${now}. To discard those data, remove ${sealed}.`,
  );
  throw new ServerError('ERR_KVASIR_LOAD', problem);
}
