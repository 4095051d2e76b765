/** Loads a node's RDB file and its AOF separately into another server, and checks the resulting states. */
import { createHash } from 'node:crypto';
import { cpSync, existsSync, mkdirSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { State } from '../state.js';
import { cutAofAtFirstGap } from './gaps.js';
import { type Entry, includes, readWriterState } from './history.js';
import type { Node } from './node.js';
import { Finding } from './process.js';
import type { Walk } from './walk.js';

const FILES = { RDB: 'dump.rdb', AOF: 'appendonlydir/appendonly.aof.manifest' };

/** A copy of a node's directory, and the writes that were guaranteed to be durable when the copy was made. */
export interface Image {
  readonly name: string;
  readonly directory: string;
  readonly promised: Record<keyof typeof FILES, Entry | undefined>;
}

/** Copies the files as a power loss would leave them now. The node keeps running. */
export function imageAfterPowerLoss(walk: Walk, node: Node): Image {
  const directory = walk.newPath(`image-of-${node.name}`);
  const cut = cutAofAtFirstGap(directory, node.disk.copyAfterPowerLoss(directory));
  if (cut !== undefined) walk.trace(`the image of ${node.name} is cut at a gap in ${cut}`);
  const promised = { RDB: node.guarantees.rdb, AOF: node.guarantees.aofAfterPowerLoss };
  return { name: `${node.name} if power failed now`, directory, promised };
}

export function imageAfterExit(walk: Walk, node: Node, cause: string): Image {
  const directory = walk.newPath(`image-of-${node.name}`);
  cpSync(node.disk.directory, directory, { recursive: true });
  const promised = { RDB: node.guarantees.rdb, AOF: node.guarantees.aofAfterCrash };
  return { name: `${node.name} after ${cause}`, directory, promised };
}

async function load(walk: Walk, image: Image, kind: keyof typeof FILES): Promise<Entry | undefined> {
  if (!existsSync(join(image.directory, FILES[kind]))) return undefined;
  const what = `the ${kind} of ${image.name}`;
  const loader = await walk.loader();
  const replies = await Promise.all([
    loader.send('CONFIG', 'SET', 'dir', image.directory),
    loader.send('DEBUG', ...(kind === 'AOF' ? ['LOADAOF'] : ['RELOAD', 'NOSAVE'])),
  ]);
  const reloaded = replies.every((reply) => reply === 'OK');
  const state = reloaded ? await readWriterState(loader) : await readAfterStart(walk, image, kind, what);
  return walk.locate(what, state, image.promised[kind]);
}

/** Valkey refuses such an AOF. */
function hasZeroTail({ directory }: Image): boolean {
  const folder = dirname(join(directory, FILES.AOF));
  return readdirSync(folder).some(
    (name) => name.endsWith('.aof') && readFileSync(join(folder, name)).at(-1) === 0,
  );
}

/**
 * Starts a server on the image and reads its state. This is slower than loading with DEBUG, but DEBUG rejects
 * an AOF with an incomplete tail, which a start truncates.
 */
async function readAfterStart(
  walk: Walk,
  image: Image,
  kind: keyof typeof FILES,
  what: string,
): Promise<State> {
  // A start chooses the newer file, so it gets a directory with only this one.
  const dir = walk.newPath(`${kind}-alone`);
  const part = FILES[kind].split('/')[0]!;
  cpSync(join(image.directory, part), join(dir, part), { recursive: true });
  const parameters = { dir, appendonly: kind === 'AOF' ? 'yes' : 'no' };
  const server = await walk.launchLoader(
    parameters,
    walk.plan.moduleTypes || (kind === 'AOF' && hasZeroTail(image)),
  );
  if (!(await server.ready())) throw new Finding(`${what} does not load: ${server.lastWarnings}`);
  const state = await readWriterState(server);
  await server.kill();
  rmSync(dir, { recursive: true });
  return state;
}

/** The last write that a start finds in the image's snapshot and journal. */
export async function loadJournal(walk: Walk, image: Image, expected: Entry): Promise<Entry | undefined> {
  const dir = walk.newPath('journal-alone');
  mkdirSync(dir);
  for (const name of readdirSync(image.directory).filter((each) => each.startsWith(FILES.RDB)))
    cpSync(join(image.directory, name), join(dir, name));
  const what = `the journal of ${image.name}`;
  const server = await walk.launchLoader({ dir, appendonly: 'no' }, true);
  if (!(await server.ready())) throw new Finding(`${what} does not load: ${server.lastWarnings}`);
  const found = await walk.locate(what, await readWriterState(server), expected);
  walk.trace(`${what}: at write ${found?.id}`);
  await server.kill();
  rmSync(dir, { recursive: true });
  return found;
}

/** Caches its results, because the RDB file often stays the same from one image to the next. */
async function loadRdb(walk: Walk, image: Image): Promise<Entry | undefined> {
  const path = join(image.directory, FILES.RDB);
  if (!existsSync(path)) return undefined;
  const hash = createHash('sha1').update(readFileSync(path)).digest('hex');
  const known = walk.checkedRdbFiles.get(hash);
  const found = known && includes(known, image.promised.RDB) ? known : await load(walk, image, 'RDB');
  walk.checkedRdbFiles.set(hash, found);
  return found;
}

/**
 * Checks that the image's RDB file and AOF each hold the guaranteed writes, and returns the last write in the
 * AOF. The writer (writer.ts) must be paused. A failed check leaves the image in place.
 */
export async function checkImage(walk: Walk, image: Image): Promise<Entry | undefined> {
  let found: Entry | undefined;
  for (const kind of ['RDB', 'AOF'] as const) {
    found = await (kind === 'RDB' ? loadRdb(walk, image) : load(walk, image, kind));
    const promised = image.promised[kind];
    walk.trace(`the ${kind} of ${image.name}: at write ${found?.id}, promised ${promised?.id}`);
    if (includes(found ?? walk.history.root, promised)) continue;
    const contents = found === undefined ? 'is missing' : `ends at write ${found.id}`;
    throw new Finding(
      `lost write: the ${kind} of ${image.name} ${contents}, but must hold write ${promised!.id}`,
    );
  }
  rmSync(image.directory, { recursive: true });
  return found;
}
