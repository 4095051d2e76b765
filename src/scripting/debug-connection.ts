/** The connection of a client that is debugging a script. It is read and written synchronously, in the middle of the EVAL. */

import { oneLine } from '../base/bytes.js';
import { parseArrayRequest } from '../base/request-parser.js';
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
      const request = parseArrayRequest(this.#input, LONGEST, LONGEST);
      if (request === 'invalid') return 'malformed';
      if (request !== 'incomplete') {
        this.#input = this.#input.slice(request.length);
        return request.args.length === 0 ? 'malformed' : request.args;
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
