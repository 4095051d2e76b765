/**
 * Embedded servers that share a `dir` differ in `dbfilename`, so their AOFs are named after it. An AOF of the usual name is
 * therefore always from a server that was given `appendonly`, or that was not embedded.
 */
import type { Config } from '../config/config.js';
import { openAddon } from '../native/addon.js';
import { sizeOf } from '../persistence/file-contents.js';
import { type FoundAof, findAof, inDir, isUnusedAof, refusal } from './found-aof.js';

const USUAL_SNAPSHOT = 'dump.rdb';

export const ownAofName = (config: Config): string => `${config.str('dbfilename')}.aof`;

/** Once such an AOF exists, every server with that `dbfilename` uses it. @throws ServerError */
export function chooseAofName(config: Config, isEmbedded: boolean): void {
  if (config.wasLoaded('appendfilename')) return;
  const [usual, own] = [findAof(config), findAof(config, ownAofName(config))];
  const hasUsualSnapshot = config.str('dbfilename') === USUAL_SNAPSHOT;
  const isGiven = config.wasLoaded('appendonly');
  if (own === null) {
    if (!isEmbedded) return;
    if (usual !== null) {
      // Either setting shows that the AOF of the usual name is this server's.
      if (isGiven || hasUsualSnapshot) return;
      checkIsOthers(config, usual);
    } else if (isGiven && hasUsualSnapshot) return;
  } else if (usual !== null && hasUsualSnapshot && config.bool('appendonly') && !isUnusedAof(usual)) {
    throw refusal(
      `${inDir(config, own.name)} and ${usual.name} may both be this server's AOF. Move the outdated one away, or set appendfilename.`,
    );
  }
  config.assign('appendfilename', ownAofName(config));
}

/** The program may have dropped `appendonly` since it wrote the AOF of the usual name. */
function checkIsOthers(config: Config, usual: FoundAof): void {
  const snapshot = config.str('dbfilename');
  if (isUnusedAof(usual) || sizeOf(inDir(config, USUAL_SNAPSHOT)) !== undefined) return;
  if (openAddon().readRdbOrigin(inDir(config, snapshot)).aofState.startsWith('no ')) return;
  throw refusal(
    `The AOF ${inDir(config, usual.name)} may have writes that ${snapshot} lacks. If it is this server's, set appendonly yes. ` +
      `Otherwise set appendfilename ${ownAofName(config)}, or appendonly no.`,
  );
}
