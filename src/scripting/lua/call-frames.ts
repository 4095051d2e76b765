/** The call stack of a debugged script: each function's current line and locals. */

import type { LuaValue } from './value.js';

export type Variable = readonly [name: string, value: LuaValue];

export class CallFrames {
  readonly #frames: CallFrame[] = [];

  /** onLine is called when the innermost function reaches a new line. */
  constructor(readonly onLine: () => void) {}

  /** Undefined before the script starts. */
  get innermost(): CallFrame | undefined {
    return this.#frames[this.#frames.length - 1];
  }

  /** Innermost first. */
  get all(): readonly CallFrame[] {
    return this.#frames.toReversed();
  }

  /** Called by compiled code on function entry. */
  readonly enter = (name: string): CallFrame => {
    const frame = new CallFrame(this, name);
    this.#frames.push(frame);
    return frame;
  };

  leave(frame: CallFrame): void {
    const at = this.#frames.lastIndexOf(frame);
    if (at >= 0) this.#frames.length = at;
  }

  /** Makes `frame` the innermost. Frames above it belong to suspended coroutines, and are added again when those resume. */
  runs(frame: CallFrame): void {
    const at = this.#frames.lastIndexOf(frame);
    if (at < 0) this.#frames.push(frame);
    else this.#frames.length = at + 1;
  }
}

const NOTHING: readonly Variable[] = [];

export class CallFrame {
  /** 0 before the first statement. */
  line = 0;
  /** The last line of the current statement. */
  last = 0;
  #variables: () => readonly Variable[] = () => NOTHING;

  constructor(
    private readonly frames: CallFrames,
    /** '' if it has none. */
    readonly name: string,
  ) {}

  /** The frame's current locals, the latest declaration last. */
  get variables(): readonly Variable[] {
    return this.#variables();
  }

  /**
   * Called by compiled code before a statement. The debugger stops only once for the statements on one line,
   * unless a loop has jumped back to that line.
   */
  at(line: number, last: number, variables: () => readonly Variable[], isBack = false): void {
    this.#variables = variables;
    if (line === this.line && !isBack) return;
    this.line = line;
    this.last = last;
    this.frames.runs(this);
    this.frames.onLine();
  }

  leave(): void {
    this.frames.leave(this);
  }
}
