/** Rounds in which a failed trial loses only its own sample. */
import type { ServerProgram } from '../servers/server.js';
import { sampleRounds } from './rounds.js';

export class Trials {
  readonly #failures: string[] = [];

  constructor(
    private readonly programs: readonly ServerProgram[],
    private readonly rounds: number,
  ) {}

  /** Returns the samples of each program, without those of failed trials. */
  async sample<T>(
    name: string,
    measure: (program: ServerProgram, round: number) => Promise<T>,
  ): Promise<T[][]> {
    const samples = await sampleRounds(this.programs, this.rounds, async (program, round): Promise<T[]> => {
      try {
        return [await measure(program, round)];
      } catch (error) {
        const failure = `\`${name}\` on ${program.id}, round ${round + 1}: ${(error as Error).message}`;
        process.stderr.write(`${failure}\n`);
        this.#failures.push(failure.split('\n')[0]!);
        return [];
      }
    });
    return samples.map((list) => list.flat());
  }

  /** The paragraphs that list the failures on a results page. */
  report(): string[] {
    if (this.#failures.length === 0) return [];
    return [
      'These trials failed, and are not in the medians:',
      this.#failures.map((line) => `- ${line}`).join('\n'),
    ];
  }

  throwIfFailed(): void {
    if (this.#failures.length > 0) throw new Error(`${this.#failures.length} of the trials failed`);
  }
}
