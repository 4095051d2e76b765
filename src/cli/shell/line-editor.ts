/** Node's line editor, with a hint after the cursor and output above the prompt. */
import { createInterface, type Interface } from 'node:readline';
import { HISTORY_LINES, loadHistory } from './history.js';
import { complete, hintFor } from './suggestions.js';

const { stdin, stdout } = process;

export class LineEditor {
  readonly #readline: Interface;
  readonly #hasCursorControl = process.env.TERM !== 'dumb';
  /** Lines that were typed or pasted while a command ran. */
  readonly #typedAhead: string[] = [];
  /** Set while the prompt is shown. */
  #deliver: ((line: string | null) => void) | null = null;
  #hintShown = false;
  #closed = false;

  constructor(onInterrupt: () => void) {
    this.#readline = createInterface({
      input: stdin,
      output: stdout,
      prompt: '',
      completer: complete,
      history: loadHistory(),
      historySize: HISTORY_LINES,
    })
      .on('line', (line) => this.#onLine(line))
      .on('SIGINT', () => {
        this.#typedAhead.length = 0;
        onInterrupt();
      })
      .on('SIGCONT', () => this.#readline.prompt(true))
      .on('close', () => {
        this.#closed = true;
        if (this.#deliver !== null) stdout.write('\n');
        this.#deliver?.(null);
        this.#deliver = null;
      });
    stdin.prependListener('keypress', () => this.#eraseHint());
    // Draw the hint once per chunk of input, not for each character of a paste.
    stdin.on('data', () => this.#drawHint());
  }

  get prompting(): boolean {
    return this.#deliver !== null;
  }

  /** Returns null at the end of input. */
  async read(prompt: string): Promise<string | null> {
    if (this.#typedAhead.length > 0 || this.#closed) return this.#typedAhead.shift() ?? null;
    return new Promise((resolve) => {
      this.#deliver = resolve;
      this.setPrompt(prompt);
    });
  }

  setPrompt(prompt: string): void {
    if (!this.prompting) return;
    this.#readline.setPrompt(prompt);
    this.#readline.prompt(true);
    this.#drawHint();
  }

  /** Prints whole lines, keeping the prompt and the unfinished input below them. */
  print(text: string | Buffer): void {
    if (this.#closed || !this.#hasCursorControl) return void stdout.write(text);
    const { rows } = this.#readline.getCursorPos();
    stdout.write(`${'\x1b[A'.repeat(rows)}\r\x1b[J`);
    stdout.write(text);
    // readline moves the cursor up by `rows` before it redraws, so move down first.
    stdout.write('\n'.repeat(rows));
    this.setPrompt(this.#readline.getPrompt());
  }

  /** Returns false if there was nothing to clear. */
  clearInput(): boolean {
    if (this.#readline.line === '' || !this.#hasCursorControl) return false;
    this.#readline.write(null, { ctrl: true, name: 'e' });
    this.#readline.write(null, { ctrl: true, name: 'u' });
    return true;
  }

  /** As if Enter were pressed. */
  submit(): void {
    this.#readline.write(null, { name: 'return' });
  }

  close(): void {
    this.#readline.close();
  }

  #onLine(line: string): void {
    if (this.#deliver === null) this.#typedAhead.push(line);
    else this.#deliver(line);
    this.#deliver = null;
    this.#readline.setPrompt('');
  }

  #drawHint(): void {
    const { line, cursor } = this.#readline;
    if (!this.prompting || !this.#hasCursorControl || cursor < line.length) return;
    const room = (stdout.columns || 80) - this.#readline.getCursorPos().cols - 1;
    const hint = hintFor(line).slice(0, Math.max(0, room));
    this.#hintShown = hint !== '';
    if (this.#hintShown) stdout.write(`\x1b[2m${hint}\x1b[0m\x1b[${hint.length}D`);
  }

  #eraseHint(): void {
    if (this.#hintShown) stdout.write('\x1b[K');
    this.#hintShown = false;
  }
}
