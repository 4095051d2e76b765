/** The shell without a prompt: one command, lines on standard input, --scan and --pipe. */
import { once } from 'node:events';
import { Readable } from 'node:stream';
import { setTimeout as sleep } from 'node:timers/promises';
import { ReplyError } from '../../base/reply-reader.js';
import type { Argument } from '../../client/connection.js';
import { formatReply, type OutputStyle } from './format.js';
import { type Frame, itemsOf, textOf } from './frame.js';
import { inputLines, withoutByteOrderMark } from './input.js';
import { InvalidLineError, runLine } from './line.js';
import { Session, type SessionSettings } from './session.js';

/** Also matches a SELECT with stray characters around it, but not a comment. */
const SELECT_LINE = /^[^\w#;/-]*select\b/i;

/** Each mode returns false if the exit code must be 1, and throws ToolError if the connection fails. */
export class BatchShell {
  readonly #session: Session;

  /** @param stopOnError an error reply goes to standard error and ends the run */
  constructor(
    settings: SessionSettings,
    private readonly style: OutputStyle,
    private readonly stopOnError: boolean,
  ) {
    this.#session = new Session(settings, {
      print: (frame, command) => this.#print(frame, command),
      onStreamLost: (error) => {
        printError(error);
        // Standard input may still be open, so exit as soon as the output is flushed.
        process.stdout.write('', () => process.exit(1));
      },
    });
  }

  /** Waits for the mode to finish. After SUBSCRIBE or MONITOR the connection stays open and keeps the process running. */
  async finish(mode: Promise<boolean>): Promise<boolean> {
    let succeeded = false;
    try {
      succeeded = await mode;
      return succeeded;
    } finally {
      if (!succeeded || !this.#session.streaming) this.#session.close();
    }
  }

  /** @param repeat -1 repeats forever */
  async runCommand(args: readonly Argument[], repeat: number, intervalMs: number): Promise<boolean> {
    for (let i = 0; i !== repeat && !this.#session.streaming; i++) {
      if (i > 0 && intervalMs > 0) await sleep(intervalMs);
      if (!(await this.#session.execute(args)) && this.stopOnError) return false;
    }
    return true;
  }

  async runLines(): Promise<boolean> {
    let valid = true;
    let number = 0;
    for await (const line of inputLines(process.stdin)) {
      number++;
      try {
        const outcome = await runLine(this.#session, line);
        if (outcome === 'error' && this.stopOnError) return false;
        if (outcome === 'error' && this.#selectsOtherDatabase(line)) return stopAfterSelect(number);
        if (outcome !== 'exit') continue;
        this.#session.close();
        break;
      } catch (error) {
        if (!(error instanceof InvalidLineError)) throw error;
        process.stderr.write(`Line ${number}: ${error.message}\n`);
        valid = false;
        if (this.stopOnError) break;
        if (this.#selectsOtherDatabase(line)) return stopAfterSelect(number);
      }
    }
    return valid;
  }

  /** A refused SELECT of the present database does no harm, as for a user who may not run SELECT. */
  #selectsOtherDatabase(line: string): boolean {
    const database = /^\s*select\s+(\d+)\s*$/i.exec(line)?.[1];
    return SELECT_LINE.test(line) && Number(database) !== this.#session.database;
  }

  async scan(pattern: string, count: number, intervalMs: number): Promise<boolean> {
    const connection = await this.#session.connect();
    for (let cursor = '0'; ;) {
      const [next, keys] = itemsOf(
        await connection.ask(['SCAN', cursor, 'MATCH', pattern, 'COUNT', count], 0),
      );
      await write(Buffer.concat(itemsOf(keys).map((key) => formatReply(key, this.style))));
      cursor = textOf(next);
      if (cursor === '0') return true;
      if (intervalMs > 0) await sleep(intervalMs);
    }
  }

  /** Sends standard input unchanged. A final ECHO of a random marker identifies the last reply. */
  async pipe(idleTimeoutMs: number): Promise<boolean> {
    const { randomBytes } = await import('node:crypto');
    const connection = await this.#session.connect();
    const { socket } = connection;
    const marker = randomBytes(20).toString('hex');
    let errors = 0;
    let replies = 0;
    connection.onPush = (frame) => {
      if (textOf(frame) === marker) return false;
      replies++;
      if (frame instanceof ReplyError) {
        errors++;
        printError(frame);
      }
      return true;
    };
    await new Promise((resolve, reject) => {
      connection.onClose = (error) => {
        // A pending read would keep the process running.
        process.stdin.destroy();
        reject(error);
      };
      Readable.from(withoutByteOrderMark(process.stdin), { objectMode: false })
        .once('end', resolve)
        .once('error', reject)
        .pipe(socket, { end: false });
    });
    process.stdout.write('All data transferred. Waiting for the last reply...\n');
    socket.setTimeout(idleTimeoutMs, () =>
      socket.destroy(new Error(`no reply for ${idleTimeoutMs} ms; the last command may be incomplete`)),
    );
    socket.write('\r\n');
    await connection.request(['ECHO', marker], 0);
    process.stdout.write(`Last reply received from server.\nerrors: ${errors}, replies: ${replies}\n`);
    return errors === 0;
  }

  #print(frame: Frame, command: string): Promise<unknown> | undefined {
    if (this.stopOnError && frame instanceof ReplyError) return void printError(frame);
    return write(formatReply(frame, this.style, command));
  }
}

function stopAfterSelect(line: number): false {
  process.stderr.write(
    `Line ${line}: SELECT has failed. The rest was not run, because it is meant for that database.\n`,
  );
  return false;
}

/** Returns a promise if this write has filled the buffer of standard output. */
function write(bytes: Buffer): Promise<unknown> | undefined {
  const wasFull = process.stdout.writableNeedDrain;
  return process.stdout.write(bytes) || wasFull ? undefined : once(process.stdout, 'drain');
}

function printError({ message }: Error): void {
  process.stderr.write(`${message}\n`, 'latin1');
}
