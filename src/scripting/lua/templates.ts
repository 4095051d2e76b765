/**
 * Shares compiled code between sources that differ only in their literals, which are common when applications
 * interpolate values into scripts. A literal stays a constant of the generated code until a source with the
 * same tokens has another value in its place. A list of literals counts as one literal, so its length may
 * vary too.
 */
import { KnownShapes } from './known-shapes.js';
import type { SourceLiteral } from './source-shape.js';
import type { Literal, LiteralMapper, Vararg } from './syntax.js';

const MAX_SOURCE_BYTES = 16 * 1024;
const MAX_TEMPLATES = 256;
/** The size limit for the sources of all templates. Their compiled code is up to a hundred times as large. */
const MAX_TOTAL_BYTES = 64 * 1024;

export type LiteralValues = readonly SourceLiteral[];

interface Template<Code> {
  readonly code: Code;
  /** For each literal, the value that the code depends on, or undefined if the code works for any value. */
  readonly fixed: readonly (SourceLiteral | undefined)[];
  readonly sourceBytes: number;
}

export class Templates<Code> {
  readonly #byShape = new Map<string, Template<Code>>();
  readonly #shapes = new KnownShapes();
  #bytes = 0;

  /** The result of `compile` may depend only on the source's tokens and their lines. */
  constructor(private readonly compile: (source: string, mapLiteral?: LiteralMapper) => Code) {}

  /** Returns the code for a source, and the `literals` that it has to be given. */
  get(source: string): { code: Code; literals: LiteralValues } {
    const scanned = source.length > MAX_SOURCE_BYTES ? undefined : this.#shapes.scan(source);
    if (scanned === undefined) return { code: this.compile(source), literals: [] };
    const { shape, literals } = scanned;
    const known = this.#byShape.get(shape);
    if (known?.fixed.every((value, i) => value === undefined || isSame(value, literals[i])))
      return { code: known.code, literals };

    const fixed = literals.map((value, i) =>
      known === undefined || isSame(value, known.fixed[i]) ? value : undefined,
    );
    const code = this.#compileWithParameters(source, literals, fixed);
    this.#store(shape, { code, fixed, sourceBytes: source.length });
    return { code, literals };
  }

  /** Adds to `fixed` the values that the code turns out to depend on. */
  #compileWithParameters(
    source: string,
    literals: LiteralValues,
    fixed: (SourceLiteral | undefined)[],
  ): Code {
    /**
     * The node that replaces each literal that the parser will see. Undefined keeps the literal as a
     * constant.
     */
    const parameters: (Literal | Vararg | undefined)[] = [];
    let edited = '';
    let copied = 0;
    literals.forEach((literal, index) => {
      const parameter = `literals[${index}]`;
      if (fixed[index] !== undefined) {
        parameters.length += typeof literal === 'object' ? literal.values.length : 1;
      } else if (typeof literal === 'object') {
        // One placeholder stands for the whole list.
        edited += `${source.slice(copied, literal.start)}0${'\n'.repeat(literal.lineBreaks)}`;
        copied = literal.end;
        parameters.push({ type: 'vararg', parameter: `${parameter}.values` });
      } else {
        parameters.push({
          type: typeof literal,
          parameter,
          // Reading the value makes the compiled code depend on it, so record it as fixed.
          get value() {
            fixed[index] = literal;
            return literal;
          },
        } as Literal);
      }
    });
    let count = 0;
    return this.compile(edited + source.slice(copied), (literal) => parameters[count++] ?? literal);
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

function isSame(a: SourceLiteral, b: SourceLiteral | undefined): boolean {
  if (typeof a !== 'object' || typeof b !== 'object') return a === b;
  return a.values.length === b.values.length && a.values.every((value, i) => value === b.values[i]);
}

/** The heap that a script's literals take, roughly. */
export function literalBytes(literals: LiteralValues): number {
  let bytes = 0;
  for (const literal of literals) {
    if (typeof literal === 'object') bytes += literalBytes(literal.values);
    else bytes += typeof literal === 'string' ? literal.length : 8;
  }
  return bytes;
}
