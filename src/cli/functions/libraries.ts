/** Parses and formats the reply of FUNCTION LIST. */
import { printable } from '../../base/printable.js';
import type { Requester, Value } from '../../client/connection.js';

interface FunctionEntry {
  readonly name: string;
  readonly description: string | null;
  readonly flags: readonly string[];
}

export interface Library {
  readonly name: string;
  readonly engine: string;
  readonly functions: readonly FunctionEntry[];
}

/** @param name limits the list to one library. @throws NodeError */
export async function librariesOf(server: Requester, name?: string): Promise<Library[]> {
  const reply = await server.ask(['FUNCTION', 'LIST', ...(name === undefined ? [] : ['LIBRARYNAME', name])]);
  return (reply as Value[]).map((entry) => {
    const { library_name, engine, functions } = fieldsOf(entry);
    return {
      name: text(library_name),
      engine: text(engine),
      functions: (functions as Value[]).map((one) => {
        const { name, description, flags } = fieldsOf(one);
        const about = description === null ? null : printable(`${description}`);
        return { name: text(name), description: about, flags: (flags as Value[]).map(text) };
      }),
    };
  });
}

/** A line for the library, and one for each function. */
export function describeLibrary({ name, engine, functions }: Library): string {
  const widest = Math.max(...functions.map((one) => one.name.length));
  const lines = functions.map((one) =>
    `  ${one.name.padEnd(widest)}  ${one.flags.join(', ')}  ${one.description ?? ''}`.trimEnd(),
  );
  return [`${name} (${engine})`, ...lines.sort()].join('\n');
}

/** Converts a RESP2 map: alternating names and values. */
function fieldsOf(entry: Value): Record<string, Value | undefined> {
  const fields: Record<string, Value> = {};
  const flat = entry as Value[];
  for (let i = 0; i + 1 < flat.length; i += 2) fields[`${flat[i]}`] = flat[i + 1]!;
  return fields;
}

function text(bytes: Value | undefined): string {
  return printable(`${bytes}`);
}
