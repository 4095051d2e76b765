/**
 * Finds out whether it was safe to replay an AOF's unmarked JSON writes in Redis's dialect. Kvasir 0.2 could
 * continue Redis's AOF: it applied all writes in Valkey's dialect, and logged its own exactly as Redis does.
 */
import type { AofLoadStep } from '../native/aof.js';

const REWRITE = 'BGREWRITEAOF then makes the setting unnecessary.';

export const DIALECT_GUESSED =
  "The AOF has JSON writes that do not name their dialect, and they were replayed in Redis's. If Kvasir 0.2 has run on this " +
  `AOF, documents and TTLs may be wrong: restart now with 'aof-json-dialect valkey'. ${REWRITE}`;

export const DIALECT_UNKNOWN =
  "The AOF's JSON writes give other data in Redis's dialect than in Valkey's, and the AOF does not say which server wrote " +
  "them. Start with 'aof-json-dialect valkey' if Kvasir 0.2 or Valkey has run on this AOF, and otherwise with " +
  `'aof-json-dialect redis'. ${REWRITE}`;

export class DialectEvidence {
  #selectsOfEarlierFiles = 0;
  #selectsBeforeGuess = -1;
  #commandFailed = false;

  note({ status, commandFailed, selects, selectsBeforeGuess }: AofLoadStep): void {
    this.#commandFailed ||= commandFailed;
    if (selectsBeforeGuess >= 0) this.#selectsBeforeGuess = this.#selectsOfEarlierFiles + selectsBeforeGuess;
    if (status !== 'more') this.#selectsOfEarlierFiles += selects;
  }

  /** The next file begins with a SELECT that its writer did not log. */
  discountSelect(): void {
    this.#selectsOfEarlierFiles--;
  }

  get guessed(): boolean {
    return this.#selectsBeforeGuess >= 0;
  }

  /** Every process begins its writes with a SELECT, and logs only those that have succeeded. */
  get suggestsAnotherWriter(): boolean {
    return this.#selectsBeforeGuess > 1 || (this.guessed && this.#commandFailed);
  }
}
