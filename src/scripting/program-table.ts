/** The callable scripts and functions, indexed by the numbers that the core uses for them (native/core/engine/scripting/scripts.h). */
import type { NativeServer } from '../native/addon.js';
import type { NamedProgram } from './program.js';

export class ProgramTable {
  /** Indexed by program number. */
  readonly #programs: (NamedProgram | undefined)[] = [];
  readonly #free: number[] = [];

  constructor(private readonly native: NativeServer) {}

  /** Precondition: `number` is in use. */
  at(number: number): NamedProgram {
    return this.#programs[number]!;
  }

  /** Returns the program's number. flags: see flags.ts. */
  add(program: NamedProgram, flags: number): number {
    const number = this.#free.pop() ?? this.#programs.length;
    this.#programs[number] = program;
    this.native.scripts.declare(program.kind, program.name, number, flags);
    return number;
  }

  remove(number: number): void {
    const program = this.at(number);
    this.#programs[number] = undefined;
    this.#free.push(number);
    this.native.scripts.forget(program.kind, program.name);
  }
}
