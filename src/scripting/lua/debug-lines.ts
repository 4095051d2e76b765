/**
 * Instruments a function for the debugger: inserts a statement wherever Lua's line hook would be called, and wraps the body in a
 * frame. A multi-line statement is one stop, at its first line.
 */

import type { Block, Clause, FunctionBody, Local, Statement } from './syntax.js';

export class DebugLines {
  readonly #names = new Map<FunctionBody, string>();

  /** Returns the instrumented function. Nested functions are instrumented later, when they are compiled. */
  follow(body: FunctionBody): FunctionBody {
    const inside = this.#block(body.body, body.parameters);
    if (!leaves(body.body)) inside.statements.push(line(body.endLine, inside.locals));
    return {
      ...body,
      body: [{ type: 'frame', name: this.#names.get(body) ?? '', body: inside.statements }],
    };
  }

  /** Returns the instrumented block, and the locals in scope at its end. */
  #block(block: Block, outer: readonly Local[]): { statements: Statement[]; locals: Local[] } {
    const locals = [...outer];
    const statements: Statement[] = [];
    for (const statement of block) {
      if (statement.type !== 'do' && statement.type !== 'repeat')
        statements.push(line(firstLine(statement), locals, lastLine(statement)));
      statements.push(this.#statement(statement, locals));
      if (statement.type === 'local') locals.push(...statement.locals);
      if (statement.type === 'local function') locals.push(statement.local);
    }
    return { statements, locals };
  }

  #statement(statement: Statement, locals: readonly Local[]): Statement {
    switch (statement.type) {
      case 'local':
        for (const [i, value] of statement.values.entries())
          if (value.type === 'function') this.#names.set(value.body, statement.locals[i]?.name ?? '');
        return statement;
      case 'local function':
        this.#names.set(statement.body, statement.local.name);
        return statement;
      case 'assign':
        for (const [i, value] of statement.values.entries()) {
          const target = statement.targets[i];
          if (value.type !== 'function' || target === undefined) continue;
          if (target.type === 'local') this.#names.set(value.body, target.local.name);
          else if (target.type === 'index' && target.key.type === 'string')
            this.#names.set(value.body, target.key.value);
        }
        return statement;
      case 'do':
        return { ...statement, body: this.#block(statement.body, locals).statements };
      case 'while':
        return { ...statement, body: this.#loop(statement.body, locals, statement.line) };
      case 'repeat':
        return { ...statement, body: this.#loop(statement.body, locals, statement.endLine) };
      case 'for':
        return {
          ...statement,
          body: this.#loop(statement.body, [...locals, statement.local], statement.begins!),
        };
      case 'for in':
        return {
          ...statement,
          body: this.#loop(statement.body, [...locals, ...statement.locals], statement.begins!),
        };
      case 'if':
        return this.#if(statement.clauses, statement.otherwise, locals);
      default:
        return statement;
    }
  }

  /** Instruments a loop body, and ends it with a jump back to `decides`, the line of the loop's condition. */
  #loop(body: Block, outer: readonly Local[], decides: number): Block {
    const { statements, locals } = this.#block(body, outer);
    if (!leaves(body)) statements.push({ ...line(decides, locals), isBack: true });
    return statements;
  }

  /** Each condition is a separate stop for the debugger. */
  #if(
    [first, ...others]: readonly Clause[],
    otherwise: Block | undefined,
    locals: readonly Local[],
  ): Statement {
    const clause = { ...first!, body: this.#block(first!.body, locals).statements };
    let rest = otherwise && this.#block(otherwise, locals).statements;
    if (others.length > 0) rest = [line(others[0]!.line, locals), this.#if(others, otherwise, locals)];
    return { type: 'if', clauses: [clause], otherwise: rest };
  }
}

const line = (number: number, locals: readonly Local[], last = number): Statement & { type: 'line' } => ({
  type: 'line',
  line: number,
  last,
  locals: [...locals],
  isBack: false,
});

/** Whether a block ends with `return` or `break`. */
function leaves(block: Block): boolean {
  const last = block[block.length - 1]?.type;
  return last === 'return' || last === 'break';
}

const SIMPLE: ReadonlySet<Statement['type']> = new Set(['local', 'assign', 'call', 'return']);

function lastLine(statement: Statement): number {
  return (SIMPLE.has(statement.type) ? statement.ends : undefined) ?? firstLine(statement);
}

/** Lua creates a closure at the last line of its definition. */
function firstLine(statement: Statement): number {
  if (statement.type === 'local function') return statement.body.endLine;
  if (statement.type === 'local' || statement.type === 'assign') {
    const [value] = statement.values;
    if (value?.type === 'function') return value.body.endLine;
  }
  return statement.begins!;
}
