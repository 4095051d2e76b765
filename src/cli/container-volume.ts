/** Checks a container's rights to its volumes. Docker creates a bind mount for root, and Valkey's image writes as user 999. */
import { accessSync, constants } from 'node:fs';
import { toPath } from '../base/bytes.js';
import { errorCode, strerror } from '../base/errno.js';
import { shellWord } from '../base/printable.js';
import type { Config } from '../config/config.js';
import { joinPath } from '../config/directory.js';
import { ConfigError } from '../config/file.js';
import { aofUseOf } from '../persistence/choice/aof-setting.js';
import { namesIn } from '../persistence/file-contents.js';
import { segmentPaths } from '../persistence/journal/segment-files.js';

const READ = constants.R_OK;
const WRITE = READ | constants.W_OK;
const CREATE_FILES = WRITE | constants.X_OK;

/** @throws ConfigError, with the cure, if the server could not load or save its files. */
export function requireUsableVolume(config: Config): void {
  const volume = config.directory.path;
  const need = (name: string, mode: number) => requireRight(volume, joinPath(volume, name), mode);
  const { writes: hasAof, expectsAof } = aofUseOf(config, 'container');
  if (hasAof || writesFiles(config)) need(volume, CREATE_FILES);
  if (config.bool('cluster-enabled')) need(config.str('cluster-config-file'), WRITE);
  if (config.str('failover-group') !== '') need('group.conf', WRITE);
  let aofFiles: string[] = [];
  // A server with a journal loads and retires the AOF that it finds.
  if (expectsAof) {
    const [directory, aof] = [config.str('appenddirname'), config.str('appendfilename')];
    need(aof, READ);
    need(directory, CREATE_FILES);
    aofFiles = namesIn(joinPath(volume, directory)).filter(
      (name) => name.startsWith(`${aof}.`) && /\.(manifest|rdb|aof)$/.test(name),
    );
    for (const name of aofFiles) need(joinPath(directory, name), name.endsWith('.incr.aof') ? WRITE : READ);
  }
  if (aofFiles.length === 0) need(config.str('dbfilename'), READ);
  for (const path of segmentPaths(joinPath(volume, config.str('dbfilename')))) need(path, READ);
  const tier = config.str('tier-dir');
  if (tier !== '') requireRight(tier, tier, constants.W_OK | constants.X_OK);
}

function writesFiles(config: Config): boolean {
  return (
    config.value('save').length > 0 ||
    config.bool('cluster-enabled') ||
    config.str('failover-group') !== '' ||
    config.str('backup-to') !== '' ||
    (config.value('replicaof') !== null && config.choice('repl-diskless-load') === 'disabled')
  );
}

/** Leaves a missing file, and errors other than a lack of rights, to the server. */
function requireRight(volume: string, path: string, mode: number): void {
  try {
    accessSync(toPath(path), mode);
  } catch (error) {
    const [uid, gid] = [process.getuid!(), process.getgid!()];
    const problem = `The server runs as user ${uid}, and cannot ${mode === READ ? 'read' : 'write to'} ${path}: ${strerror(error)}.`;
    if (errorCode(error) === 'EROFS')
      throw new ConfigError(`${problem} Mount a writable volume on ${volume}.`);
    if (errorCode(error) !== 'EACCES') return;
    throw new ConfigError(
      `${problem} Start the container as the volume's owner (--user), set the pod's fsGroup, or change the owner: ` +
        `docker run --rm --user 0 --volume VOLUME:${shellWord(volume)} --entrypoint chown IMAGE -R ${uid}:${gid} ${shellWord(volume)}`,
    );
  }
}
