/** The tools' output and prompts: progress bars and colours on a terminal, plain lines otherwise. */
import { withoutControls } from '../base/printable.js';
import { readLine } from './prompt.js';

export interface Screen {
  out(text: string): void;
  err(text: string): void;
  /** The terminal's width, or null if the output is not a terminal. */
  columns(): number | null;
  /** Reads a line of standard input. Returns null at the end of input. */
  ask(question: string): Promise<string | null>;
}

export const processScreen: Screen = {
  out: (text) => process.stdout.write(text),
  err: (text) => process.stderr.write(text),
  columns: () => (process.stdout.isTTY ? process.stdout.columns || 80 : null),
  ask: async (question) => {
    process.stdout.write(question);
    const answer = await readLine();
    // A terminal has already echoed the newline.
    if (!process.stdin.isTTY) process.stdout.write('\n');
    return answer;
  },
};

const GREEN = '32';
const YELLOW = '33';
const RED = '31';
const BOLD = '1';
const WIDEST_BAR = 30;
/** The columns reserved beside the bar for the counts and a note. */
const TEXT_COLUMNS = 50;

export class Report {
  constructor(readonly screen: Screen) {}

  line(text = ''): void {
    this.screen.out(`${text}\n`);
  }

  /** Announces the current step. */
  step(text: string): void {
    this.line(this.#coloured(BOLD, `>>> ${text}`));
  }

  ok(text: string): void {
    this.line(this.#coloured(GREEN, `[OK] ${text}`));
  }

  warning(text: string): void {
    this.line(this.#coloured(YELLOW, `[WARNING] ${text}`));
  }

  error(text: string): void {
    this.line(this.#coloured(RED, `[ERR] ${text}`));
  }

  /** Accepts only `yes`. */
  async confirm(question: string): Promise<boolean> {
    const answer = await this.screen.ask(`${question} (type 'yes' to continue): `);
    if (answer?.trim().toLowerCase() === 'yes') return true;
    this.line('Nothing was changed.');
    return false;
  }

  progress(total: number, unit: string): Progress {
    return new Progress(this.screen, total, unit);
  }

  #coloured(colour: string, text: string): string {
    const plain = withoutControls(text);
    return this.screen.columns() === null ? plain : `\x1b[${colour}m${plain}\x1b[0m`;
  }
}

/** A progress bar that is redrawn in place. Without a terminal, it prints a line every 10%. */
export class Progress {
  #done = 0;
  #tenth = 0;
  #drawn = false;
  #note = '';

  constructor(
    private readonly screen: Screen,
    private total: number,
    private readonly unit: string,
  ) {}

  advance(count: number): void {
    this.#done += count;
    // The total of an import is an estimate.
    this.total = Math.max(this.total, this.#done);
    if (this.screen.columns() === null) this.#print();
    else this.#draw();
  }

  /** Shows the current activity beside the bar, on terminals only. */
  note(text: string): void {
    this.#note = text;
    this.#draw();
  }

  /** Prints a line above the bar. */
  line(text: string): void {
    this.#erase();
    this.screen.out(`${text}\n`);
    this.#draw();
  }

  /** Erases the bar. */
  end(): void {
    this.#erase();
  }

  #print(): void {
    const tenth = Math.floor((10 * this.#done) / this.total);
    if (tenth === this.#tenth) return;
    this.#tenth = tenth;
    const percent = Math.floor((100 * this.#done) / this.total);
    this.screen.out(`${percent}% (${this.#done} of ${this.total} ${this.unit})\n`);
  }

  #erase(): void {
    if (this.#drawn) this.screen.out('\r\x1b[K');
    this.#drawn = false;
  }

  #draw(): void {
    const columns = this.screen.columns();
    if (columns === null) return;
    const width = Math.max(10, Math.min(WIDEST_BAR, columns - TEXT_COLUMNS));
    const full = Math.floor((width * this.#done) / Math.max(1, this.total));
    const bar = '#'.repeat(full) + '-'.repeat(width - full);
    const text = `[${bar}] ${this.#done}/${this.total} ${this.unit} ${this.#note}`;
    this.#erase();
    this.screen.out(text.slice(0, columns - 1));
    this.#drawn = true;
  }
}
