/** The shell on a terminal. */
import { fromUtf8 } from '../../base/bytes.js';
import { monotonicMs } from '../../base/clock.js';
import { formatAddress } from '../../client/address.js';
import { ToolError } from '../../client/errors.js';
import { formatReply, type OutputStyle } from './format.js';
import { saveToHistory } from './history.js';
import { runLine } from './line.js';
import { LineEditor } from './line-editor.js';
import { Session, type SessionSettings } from './session.js';

/** A command that takes longer has its duration printed. */
const SLOW_MS = 500;
const EXIT_SIGINT = 130;

export class InteractiveShell {
  readonly #editor = new LineEditor(() => this.#onInterrupt());
  readonly #session: Session;
  /** Ctrl+C has closed the connection, and there is no new one yet. */
  #interrupted = false;

  constructor(
    settings: SessionSettings,
    private readonly style: OutputStyle,
  ) {
    this.#session = new Session(settings, {
      print: (frame, command) => void this.#editor.print(formatReply(frame, style, command)),
      onRedirect: (slot, address) =>
        this.#editor.print(
          `-> Redirected to ${slot === '' ? 'the primary' : `slot [${slot}]`} located at ${formatAddress(address)}\n`,
        ),
      onStreamLost: (error) => {
        this.#printError(error);
        this.#editor.setPrompt(this.#session.prompt);
      },
    });
  }

  async run(): Promise<void> {
    try {
      await this.#connect();
      for (;;) {
        const line = await this.#editor.read(this.#session.prompt);
        if (line === null || !(await this.#runLine(line))) return;
        if (this.#interrupted) await this.#connect();
      }
    } finally {
      this.#editor.close();
      this.#session.close();
    }
  }

  /** Returns false to leave the shell. */
  async #runLine(line: string): Promise<boolean> {
    saveToHistory(line);
    const wasStreaming = this.#session.streaming;
    const started = monotonicMs();
    try {
      if ((await runLine(this.#session, fromUtf8(line))) === 'exit') return false;
    } catch (error) {
      if (!this.#interrupted) this.#printError(error);
      return true;
    }
    const elapsed = monotonicMs() - started;
    if (elapsed >= SLOW_MS && this.style.format === 'terminal')
      this.#editor.print(`(${(elapsed / 1000).toFixed(2)}s)\n`);
    if (this.#session.streaming && !wasStreaming) this.#editor.print('Reading messages. Ctrl+C stops.\n');
    return true;
  }

  async #connect(): Promise<void> {
    await this.#session.connect().catch((error: unknown) => this.#printError(error));
    this.#interrupted = false;
  }

  #onInterrupt(): void {
    const editor = this.#editor;
    if (editor.prompting) {
      if (editor.clearInput()) return;
      if (!this.#session.streaming) return void editor.close();
      editor.submit();
    } else if (this.#interrupted || !this.#session.connected) {
      // A connection attempt is hanging, so exit.
      editor.close();
      process.exit(EXIT_SIGINT);
    }
    this.#interrupted = true;
    this.#session.close();
  }

  #printError(error: unknown): void {
    if (!(error instanceof ToolError)) throw error;
    this.#editor.print(`${error.message}\n`);
  }
}
