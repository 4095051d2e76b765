/** Finds the kinds of value that the target cannot hold, such as JSON in a Valkey without that module. */
import { KEY_TYPES } from '../../base/key-types.js';
import { ReplyReader } from '../../base/reply-reader.js';
import { openAddon } from '../../native/addon.js';
import type { DataRecord } from '../../native/import.js';
import type { Deployment } from './deployment.js';
import { describeKey, needsValkey9 } from './key-state.js';

const RDB_TYPE_MODULE = 7;
/** The type byte, and the module's ID as a 64-bit length. */
const MODULE_HEADER_BYTES = 10;

const VECTOR_SET_HEADER = Buffer.from('0781bde72da2bb1eb400', 'hex');

/** Only Kvasir can build one from commands without loss, so any other target gets it by RESTORE. */
export const isVectorSet = (payload: Buffer): boolean =>
  VECTOR_SET_HEADER.equals(payload.subarray(0, MODULE_HEADER_BYTES));

/** A module's ID begins with the nine characters of its type name, in the alphabet of base64url. */
const moduleTypeOf = (payload: Buffer): string =>
  payload.toString('base64url', 2, MODULE_HEADER_BYTES).slice(0, 9);

export const hasModuleType = (payload: Buffer, type: string): boolean =>
  payload[0] === RDB_TYPE_MODULE && moduleTypeOf(payload) === type;

/** By module type, because finding it out converts a whole value. */
const builtByRestore = new Map<string, boolean>();

/** Whether its type has no commands that build a value in pieces. */
export function isBuiltByRestore({ key, data }: DataRecord): boolean {
  if (data[0] !== RDB_TYPE_MODULE) return false;
  const type = moduleTypeOf(data);
  if (!builtByRestore.has(type)) {
    const start = openAddon().payloadCommands(data, key)!.toString('latin1', 0, 16);
    builtByRestore.set(type, /^\*\d\r\n\$7\r\nRESTORE/.test(start));
  }
  return builtByRestore.get(type)!;
}

function commandsThatBuild({ key, data }: DataRecord): Set<string> {
  if (isVectorSet(data)) return new Set(['VADD']);
  const names = new Set<string>();
  new ReplyReader((args) => names.add(String((args as Buffer[])[0]))).push(
    openAddon().payloadCommands(data, key)!,
  );
  // Every target has RESTORE, so ask for one of the type's own commands.
  const own = names.has('RESTORE') ? KEY_TYPES.get(moduleTypeOf(data))?.summary?.command : undefined;
  return own === undefined ? names : new Set([own]);
}

export class TargetTypes {
  readonly obstacles: string[] = [];
  readonly #seen = new Set<string>();

  constructor(private readonly target: Deployment) {}

  /**
   * Every target supports the classic types. For the first key of each other kind, checks that the target has
   * the commands that build it.
   */
  async check(record: DataRecord): Promise<void> {
    const { data } = record;
    const isModule = data[0] === RDB_TYPE_MODULE;
    if (!isModule && !needsValkey9(data)) return;
    const kind = data.toString('latin1', 0, isModule ? MODULE_HEADER_BYTES : 1);
    if (this.#seen.has(kind)) return;
    this.#seen.add(kind);
    for (const name of commandsThatBuild(record)) {
      if (await this.target.lacksCommand(name))
        this.obstacles.push(`The target cannot hold keys such as ${describeKey(record)}: it lacks ${name}.`);
    }
  }
}
