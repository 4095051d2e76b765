/**
 * Shares compiled code between sources that differ only in their literals, as applications that interpolate values send them.
 * A literal stays a constant of the generated code until a source with the same tokens has another value in its place.
 */
import { detach } from '../../native/joined.js';
import { Lexer } from './lexer.js';
import type { Literal, LiteralMapper } from './syntax.js';
import { LuaError } from './value.js';

const MAX_SOURCE_BYTES = 16 * 1024;
const MAX_TEMPLATES = 256;
/** Of the sources of all templates. Their compiled code is up to a hundred times as large. */
const MAX_TOTAL_BYTES = 64 * 1024;

export type LiteralValues = readonly Literal['value'][];

interface Template<Code> {
  readonly code: Code;
  /** By literal: the value that the code depends on, or undefined if any will do. */
  readonly fixed: readonly (Literal['value'] | undefined)[];
  readonly sourceBytes: number;
}

export class Templates<Code> {
  readonly #byShape = new Map<string, Template<Code>>();
  #bytes = 0;

  /** The result of `compile` may depend only on the source's tokens and their lines. */
  constructor(private readonly compile: (source: string, mapLiteral?: LiteralMapper) => Code) {}

  /** Returns the code for a source, and the `literals` that it has to be given. */
  get(source: string): { code: Code; literals: LiteralValues } {
    const scanned = source.length > MAX_SOURCE_BYTES ? undefined : scan(source);
    if (scanned === undefined) return { code: this.compile(source), literals: [] };
    const { shape, literals } = scanned;
    const known = this.#byShape.get(shape);
    if (known?.fixed.every((value, i) => value === undefined || value === literals[i]))
      return { code: known.code, literals };

    const fixed = literals.map((value, i) =>
      known === undefined || known.fixed[i] === value ? value : undefined,
    );
    let count = 0;
    const code = this.compile(source, (literal) => {
      const index = count++;
      if (fixed[index] !== undefined) return literal;
      return {
        type: literal.type,
        parameter: `literals[${index}]`,
        // Whatever the compiler derives from the value holds for this value alone.
        get value() {
          fixed[index] = literals[index];
          return literal.value;
        },
      } as Literal;
    });
    this.#store(shape, { code, fixed, sourceBytes: source.length });
    return { code, literals };
  }

  #store(shape: string, template: Template<Code>): void {
    this.#bytes += template.sourceBytes - (this.#byShape.get(shape)?.sourceBytes ?? 0);
    if (this.#bytes > MAX_TOTAL_BYTES || this.#byShape.size >= MAX_TEMPLATES) {
      this.#byShape.clear();
      this.#bytes = template.sourceBytes;
    }
    this.#byShape.set(shape, template);
  }
}

/** Splits a source into its literals and its shape: the other tokens and the lines. Undefined if it cannot share code. */
function scan(source: string): { shape: string; literals: LiteralValues } | undefined {
  const lexer = new Lexer(source, '');
  const literals: Literal['value'][] = [];
  let shape = '';
  let line = 1;
  let afterMinus = false;
  try {
    for (let token = lexer.next(); token.kind !== '<eof>'; token = lexer.next()) {
      const { kind } = token;
      if (token.line !== line) shape += `\n${token.line} `;
      line = token.line;
      shape += kind === '<name>' ? `${token.text} ` : `${kind} `;
      if (kind === '<string>') literals.push(detach(token.text));
      else if (kind === '<number>') {
        // A constant -0 changes the sign of its function's other zeros.
        if (afterMinus && token.number === 0) return undefined;
        literals.push(token.number);
      }
      afterMinus = kind === '-';
    }
  } catch (error) {
    // The parser may find an earlier error.
    if (error instanceof LuaError) return undefined;
    throw error;
  }
  return { shape, literals };
}
