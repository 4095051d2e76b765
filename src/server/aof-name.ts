/** Embedded servers that share a `dir` differ in `dbfilename`, so their AOFs are named after it. */
import type { Config } from '../config/config.js';
import { openAddon } from '../native/addon.js';
import { sizeOf } from '../persistence/file-contents.js';
import { findAof, inDir, isUnusedAof, ownerOf, refusal } from './found-aof.js';

/** Once such an AOF exists, every server with that `dbfilename` uses it. @throws ServerError */
export function chooseAofName(config: Config, isEmbedded: boolean): void {
  if (config.wasLoaded('appendfilename')) return;
  const snapshot = config.str('dbfilename');
  const name = `${snapshot}.aof`;
  const usual = findAof(config);
  const owner = usual && ownerOf(usual);
  const isOthers = Boolean(owner) && owner !== snapshot;
  if (findAof(config, name) === null && !(isEmbedded && isOthers)) {
    if (!isEmbedded || snapshot === 'dump.rdb' || owner === snapshot) return;
    if (usual !== null && config.wasLoaded('appendonly')) return;
    const path = inDir(config, snapshot);
    const mayBeOwn =
      usual !== null && sizeOf(path) !== undefined && sizeOf(inDir(config, 'dump.rdb')) === undefined;
    if (mayBeOwn && !isUnusedAof(usual) && !openAddon().readRdbOrigin(path).aofState.startsWith('no '))
      throw refusal(
        `The AOF ${inDir(config, usual.name)} may have writes that ${snapshot} lacks. If it is this server's, set appendonly yes. ` +
          `Otherwise set appendfilename ${name}, or appendonly no.`,
      );
  }
  config.assign('appendfilename', name);
}
