/** The connection of a client that is debugging a script. It is read and written synchronously, in the middle of the EVAL. */
import { oneLine } from '../base/bytes.js';
import type { NativeServer } from '../native/addon.js';
import type { DebugClient } from './lua/debugger.js';

/** How long a read blocks before other clients are served. */
const WAIT_MS = 20;
/** The maximum size of a command, in bytes. */
const LONGEST = 1 << 20;

export class DebugConnection implements DebugClient {
  #input = '';

  /** onWait is called repeatedly while no input arrives. It may throw to abort the script. */
  constructor(
    private readonly native: NativeServer,
    private readonly clientId: number,
    private readonly onWait: () => void,
  ) {}

  sendLines(lines: readonly string[]): void {
    const text = lines.map((line) => `+${oneLine(line)}\r\n`);
    this.native.debugger.write(this.clientId, `*${lines.length}\r\n${text.join('')}`);
  }

  listen(): readonly string[] | 'malformed' | null {
    for (;;) {
      const request = readRequest(this.#input);
      if (request === 'malformed') return request;
      if (request !== 'unfinished') {
        this.#input = this.#input.slice(request.size);
        return request.argv;
      }
      if (this.#input.length > LONGEST) return 'malformed';
      const more = this.native.debugger.read(this.clientId, WAIT_MS);
      if (more === null) return null;
      if (more === '') this.onWait();
      else this.#input += more;
    }
  }

  /** To be called when the script has ended. */
  close(): void {
    this.native.debugger.closeAfterReply(this.clientId);
  }
}

interface DebugRequest {
  readonly argv: string[];
  /** In bytes. */
  readonly size: number;
}

/** The request at the beginning of the input: an array of bulk strings. */
export function readRequest(input: string): DebugRequest | 'unfinished' | 'malformed' {
  let at = 0;
  /** Parses the `<type><number>` line at `at` and advances past it. Returns -1 if it is incomplete, NaN if it is malformed. */
  const header = (type: string): number => {
    const end = input.indexOf('\r\n', at);
    const line = input.slice(at, end < 0 ? undefined : end);
    if (end < 0) return line === '' || (line[0] === type && line.length < 10) ? -1 : Number.NaN;
    at = end + 2;
    return line[0] === type && /^\d{1,7}$/.test(line.slice(1)) ? Number(line.slice(1)) : Number.NaN;
  };
  const count = header('*');
  if (Number.isNaN(count) || count === 0) return 'malformed';
  if (count < 0) return 'unfinished';
  const argv: string[] = [];
  while (argv.length < count) {
    const size = header('$');
    if (Number.isNaN(size)) return 'malformed';
    if (size < 0 || at + size + 2 > input.length) return 'unfinished';
    argv.push(input.slice(at, at + size));
    at += size + 2;
  }
  return { argv, size: at };
}
