/**
 * Compiles Lua to JavaScript. Lua locals and calls become JavaScript locals and calls. Arithmetic on numbers is inline, and
 * everything else goes to operations.ts. The script's names and strings are emitted only as JSON, so it cannot inject code.
 *
 * In a chunk that may use coroutines, a function that makes calls is compiled twice: as a function and as a generator (`twin`).
 */

import { UNCHECKED_BYTES } from './allocation.js';
import {
  ARITHMETIC,
  describe,
  isBoolean,
  isConstant,
  isMulti,
  isNumber,
  isString,
  mayChainTailCalls,
  nameArgument,
  numberSource,
  operandNames,
  unwrapped,
} from './analysis.js';
import { Chunk, type CompiledChunk, finish } from './chunk-scope.js';
import { DebugLines } from './debug-lines.js';
import { at, quote } from './layout.js';
import { STUB } from './positions.js';
import { COUNTER, countedAhead, tick } from './step-counting.js';
import type {
  Binary,
  Block,
  Call,
  DeferredFunction,
  Expression,
  Field,
  FunctionBody,
  Local,
  SkippedSource,
  Statement,
  Vararg,
} from './syntax.js';
import { capacityFor, constructorSizes } from './table-shape.js';
import { DIRECT_TAIL_CALLS } from './tail-calls.js';
import { arrayOf, binding, isBoxed, linked, nameOf, variableOf } from './variables.js';

/** `server.call` and its usual aliases. They get their position as `this`, so that an error needs no stack trace. */
const MAY_NAME_SERVER_CALL = /^(field|local|upvalue) '\w*(?<!p)call'$/i;

/**
 * - `debugged`: the imports have `enter` of CallFrames, too.
 * - `script`: runs never overlap, and no value outlives its run. Functions that a run creates at most once are then created only
 *   once for all runs, because V8 discards the optimized code of a function when it collects its last closure. The variables that
 *   they share are hoisted with them, and the chunk's `release` clears those after a run.
 */
export type ChunkKind = 'plain' | 'debugged' | 'script';

export function compile(main: FunctionBody, coroutines: boolean, kind: ChunkKind = 'plain'): CompiledChunk {
  const chunk = new Chunk(coroutines, kind === 'debugged' ? new DebugLines() : undefined, kind === 'script');
  return finish(chunk, chunk.surrounding(functionSource(chunk, main)));
}

/** The code returns a function that takes the variables of `deferred.upvalues`, and returns the closure. */
export function compileDeferred(
  body: FunctionBody,
  coroutines: boolean,
  deferred: DeferredFunction,
): CompiledChunk {
  const chunk = new Chunk(coroutines, undefined, false);
  const self = [...body.upvalues].find(({ id }) => id === deferred.selfId);
  const closure = functionSource(chunk, body, self);
  // V8 compiles a function in parentheses at once, and so reads it only once.
  return finish(
    chunk,
    `return (function(${deferred.upvalues.map(variableOf).join(',')}){return (${closure});});`,
  );
}

/** Returns a function expression. `self` is a local that always holds this function. */
function functionSource(chunk: Chunk, written: FunctionBody, self?: Local): string {
  if (written.skipped !== undefined) return stubSource(chunk, written, written.skipped, self);
  const body = chunk.lines === undefined ? written : chunk.lines.follow(written);
  if (!chunk.coroutines) return new FunctionCompiler(chunk, body, false, self).source();
  // A function that makes no calls cannot yield.
  if (!body.calls) return `twinned(${new FunctionCompiler(chunk, body, false, self).source()},null)`;
  const generator = new FunctionCompiler(chunk, body, true, self).source();
  // Emit only the generator, because emitting both forms would double the nested functions at every level.
  if (body.functions > 0) return `driven(${generator})`;
  return `twinned(${new FunctionCompiler(chunk, body, false, self).source()},${generator})`;
}

/** Returns an expression for a function that has another translated at its first call, and calls it (stubs.ts). */
function stubSource(
  chunk: Chunk,
  body: FunctionBody,
  skipped: SkippedSource,
  self: Local | undefined,
): string {
  const upvalues = [...body.upvalues].map(({ name, id, assigned, holds, callee }) => ({
    name,
    id,
    assigned,
    holds,
    callee,
  }));
  const index = chunk.deferred.push({ ...skipped, line: body.line, upvalues, selfId: self?.id }) - 1;
  const parameters = body.parameters.map(variableOf);
  if (body.isVararg) parameters.push('...rest');
  // Only tail calls read `this`, and V8 inlines a plain call more readily.
  const call = body.hasTailCalls
    ? `.call(${['this', ...parameters].join(',')})`
    : `(${parameters.join(',')})`;
  const stub = `${at(body.line, quote(STUB))}function stub(${parameters.join(',')}){return ${linked('stub')}${call};}`;
  return `defer(${stub}${at(body.line)},${index},()=>[${upvalues.map(variableOf).join(',')}])`;
}

class FunctionCompiler {
  /** The number of temporary variables in use. #most is its maximum so far. */
  #used = 0;
  #most = 0;
  #loops = 0;
  /** Like #loops, but a loop's header and condition count as inside it. */
  #loopStatements = 0;
  /** The label of the loop that `break` ends, or '' for the innermost one. */
  #label = '';
  /** Counts the constructs compiled so far that may run other Lua code. */
  #calls = 0;
  /** Whether the function tail-calls itself. That compiles to a jump, because Lua allows unbounded tail recursion. */
  #repeats = false;

  constructor(
    private readonly chunk: Chunk,
    private readonly body: FunctionBody,
    private readonly isGenerator: boolean,
    private readonly self: Local | undefined,
  ) {}

  source(): string {
    const { body } = this;
    const parameters = body.parameters.map(variableOf);
    let start = '';
    for (const local of body.parameters) if (isBoxed(local)) start += `${binding(local, variableOf(local))};`;
    if (body.usesVararg) parameters.push('...rest');
    else if (body.oldVararg?.mentioned) {
      parameters.push('...rest');
      start += `var ${binding(body.oldVararg, 'oldVararg(rest)')};`;
    }
    if (body.usesVararg && body.oldVararg !== undefined)
      start += `var ${binding(body.oldVararg, 'undefined')};`;
    let statements =
      (body.calls ? `${at(body.line)}steps=countStep(steps,tick);` : '') + this.#block(body.body);
    const temporaries = Array.from({ length: this.#most }, (_, i) => `t${i}`);
    if (temporaries.length > 0) start = `var ${temporaries.join(',')};${start}`;
    const last = body.body[body.body.length - 1];
    const end = last?.type === 'return' ? '' : 'return NOTHING;';
    if (this.#repeats) statements = `again:while(true){${statements}${end}}`;
    return `function${this.isGenerator ? '*' : ''}(${parameters.join(',')}){${start}${statements}${this.#repeats ? '' : end}}`;
  }

  // Allocates a temporary variable, until the enclosing #releasing() returns.

  #take(): string {
    const name = `t${this.#used++}`;
    if (this.#used > this.#most) this.#most = this.#used;
    return name;
  }

  #releasing<T>(generate: () => T): T {
    const used = this.#used;
    const result = generate();
    this.#used = used;
    return result;
  }

  // Statements.

  #block(block: Block): string {
    return block.map((statement) => this.#releasing(() => this.#statement(statement))).join('');
  }

  #loop(block: Block, line: number): string {
    return at(line) + tick(COUNTER) + this.#turn(block, '');
  }

  /** Compiles a loop body. `label` names the loop if it is not the innermost one in the generated code. */
  #turn(block: Block, label: string): string {
    const outer = this.#label;
    this.#label = label;
    this.#loops++;
    const source = this.#block(block);
    this.#loops--;
    this.#label = outer;
    return source;
  }

  /**
   * A loop without calls counts its steps in a local variable, which V8 keeps in a register. That saves a quarter of a short
   * loop's time. The count is lost on `return` or an error, but is too small to matter.
   */
  #counted(generate: () => string): string {
    const calls = this.#calls;
    this.#loopStatements++;
    const source = generate();
    this.#loopStatements--;
    if (calls !== this.#calls) return source.replaceAll(COUNTER, 'steps');
    const [counter, before] = [this.chunk.unique('k'), this.chunk.unique('b')];
    return `{const ${before}=steps;let ${counter}=${before};${source.replaceAll(COUNTER, counter)}steps+=${counter}-${before};}`;
  }

  /** Begins a declaration. Variables in loops are fresh in each iteration (`let`); elsewhere `var` is cheaper. */
  #declare(local: Local): string {
    const name = nameOf(local);
    const keyword = this.#loops > 0 ? 'let' : 'var';
    if (isBoxed(local)) return `${keyword} ${binding(local, 'undefined')};${name}`;
    if (!(local.captured && this.#hoists)) return `${keyword} ${name}`;
    this.chunk.variables.push(name);
    return name;
  }

  /** Whether the code being compiled is reached at most once per run of a script. */
  get #hoists(): boolean {
    return this.chunk.hoists && this.body.parent === undefined && this.#loopStatements === 0;
  }

  /** An expression for a new closure. */
  #closure(body: FunctionBody): string {
    this.#calls++;
    const source = functionSource(this.chunk, body);
    if (!this.#hoists) return source;
    const name = this.chunk.unique('h');
    this.chunk.functions.push(`const ${name}=${source};`);
    return name;
  }

  #statement(statement: Statement): string {
    switch (statement.type) {
      case 'local':
        return this.#local(statement.locals, statement.values);
      case 'local function':
        return this.#localFunction(statement.local, statement.body);
      case 'assign':
        return this.#assign(statement);
      case 'call':
        return `${this.#call(statement.call)};`;
      case 'do':
        return `{${this.#block(statement.body)}}`;
      case 'while':
        return this.#counted(
          () =>
            `while(${this.#condition(statement.condition)}){${this.#loop(statement.body, statement.line)}}`,
        );
      case 'repeat':
        return this.#counted(() => this.#repeat(statement));
      case 'if': {
        const clauses = statement.clauses.map(
          ({ condition, body }) => `if(${this.#condition(condition)}){${this.#block(body)}}`,
        );
        const otherwise =
          statement.otherwise === undefined ? '' : `else{${this.#block(statement.otherwise)}}`;
        return clauses.join('else ') + otherwise;
      }
      case 'for':
        return this.#counted(() => this.#for(statement));
      case 'for in':
        return this.#counted(() => this.#forIn(statement));
      case 'return':
        return this.#again(statement.values) ?? `return (${this.#returned(statement.values)});`;
      case 'break':
        return `break ${this.#label};`;
      case 'line': {
        const locals = statement.locals.map((local) => `[${quote(local.name)},${nameOf(local)}]`);
        return `frame.at(${statement.line},${statement.last},()=>[${locals.join(',')}]${statement.isBack ? ',true' : ''});`;
      }
      case 'frame':
        return `const frame=enter(${quote(statement.name)});try{${this.#block(statement.body)}}finally{frame.leave();}`;
    }
  }

  #local(locals: readonly Local[], values: readonly Expression[]): string {
    if (values.length === 0) return locals.map((local) => `${this.#declare(local)}=undefined;`).join('');
    if (locals.length === 1 && values.length === 1) {
      const value = values[0]!;
      if (value.type === 'function') return this.#localFunction(locals[0]!, value.body);
      return `${this.#declare(locals[0]!)}=${this.#value(value)};`;
    }
    const { source, names } = this.#adjust(values, locals.length);
    return source + locals.map((local, i) => `${this.#declare(local)}=${names[i]};`).join('');
  }

  #localFunction(local: Local, body: FunctionBody): string {
    if (local.assigned) return `${this.#declare(local)}=${this.#closure(body)};`;
    this.#calls++;
    const source = functionSource(this.chunk, body, local);
    if (!this.#hoists) return `${this.#declare(local)}=${source};`;
    this.chunk.functions.push(`const ${nameOf(local)}=${source};`);
    return '';
  }

  /** Compiles a self tail call as a jump. Returns undefined if it is not one, or if a closure captures the function's variables. */
  #again(values: readonly Expression[]): string | undefined {
    const { body, self } = this;
    const [call] = values;
    if (self === undefined || body.isVararg || body.isCaptured || values.length !== 1) return undefined;
    if (call?.type !== 'call' || call.method !== undefined) return undefined;
    if (call.callee.type !== 'local' || call.callee.local !== self) return undefined;
    this.#repeats = true;
    const { source, names } = this.#adjust(call.args, body.parameters.length);
    const sets = body.parameters.map((parameter, i) => `${nameOf(parameter)}=${names[i]};`);
    return `${source}${sets.join('')}continue again;`;
  }

  /** Returns statements that evaluate an expression list, and JavaScript expressions for its first `count` values. */
  #adjust(values: readonly Expression[], count: number): { source: string; names: string[] } {
    let source = '';
    const names: string[] = [];
    for (const [i, value] of values.entries()) {
      if (i === values.length - 1 && count > values.length && isMulti(value)) {
        const rest = value.type === 'call' ? this.#call(value) : arrayOf(value as Vararg);
        const all = this.#take();
        source += `${all}=${rest};`;
        for (let j = i; j < count; j++) {
          if (value.type === 'vararg') names.push(`${all}[${j - i}]`);
          else
            names.push(
              j === i ? `(isArray(${all})?${all}[0]:${all})` : `(isArray(${all})?${all}[${j - i}]:undefined)`,
            );
        }
      } else if (i < count) {
        const one = this.#value(value);
        if (isConstant(value)) {
          names.push(one);
        } else {
          names.push(this.#take());
          source += `${names[i]}=${one};`;
        }
      } else {
        source += `(${this.#value(value)});`;
      }
    }
    while (names.length < count) names.push('undefined');
    return { source, names };
  }

  #assign(statement: Statement & { type: 'assign' }): string {
    const { targets, values, line } = statement;
    if (targets.length === 1 && values.length === 1) {
      const target = targets[0]!;
      if (target.type !== 'index') return this.#store(target, this.#value(values[0]!), '', '', line);
      const object = this.#value(target.object);
      return this.#store(target, this.#value(values[0]!), object, this.#value(target.key), line);
    }
    let source = '';
    const places = targets.map((target) => {
      if (target.type !== 'index') return ['', ''] as const;
      const object = this.#take();
      source += `${object}=${this.#value(target.object)};`;
      if (isConstant(target.key)) return [object, this.#value(target.key)] as const;
      const key = this.#take();
      source += `${key}=${this.#value(target.key)};`;
      return [object, key] as const;
    });
    const adjusted = this.#adjust(values, targets.length);
    source += adjusted.source;
    // Lua assigns the last target first.
    for (let i = targets.length - 1; i >= 0; i--)
      source += this.#store(targets[i]!, adjusted.names[i]!, places[i]![0], places[i]![1], line);
    return source;
  }

  #store(target: Expression, value: string, object: string, key: string, line: number): string {
    if (target.type === 'local') return `${nameOf(target.local)}=${value};`;
    if (target.type === 'global') return `${at(line)}setField(globals,${quote(target.name)},${value});`;
    if (target.type !== 'index') throw new TypeError(`no target of an assignment: ${target.type}`);
    const set = target.key.type === 'string' ? 'setField' : 'setIndex';
    return `${at(line)}${set}(${object},${key},${value}${nameArgument(target.object)});`;
  }

  #repeat(statement: Statement & { type: 'repeat' }): string {
    const turn = this.#loop(statement.body, statement.line);
    const last = statement.body[statement.body.length - 1]?.type;
    const end =
      last === 'return' || last === 'break' ? '' : `if(${this.#condition(statement.condition)})break;`;
    return `while(true){${turn}${end}}`;
  }

  #for(statement: Statement & { type: 'for' }): string {
    const { local, start, limit, step, body, line } = statement;
    const bound = (value: Expression, what: string): string => {
      const source = this.#value(value);
      if (isNumber(value)) return source;
      const name = this.#take();
      return `typeof(${name}=${source})==='number'?${name}:${at(line)}forNumber(${name},${quote(what)})`;
    };
    const name = nameOf(local);
    const [from, to, by] = ['i', 'l', 's'].map((prefix) => this.chunk.unique(prefix)) as [
      string,
      string,
      string,
    ];
    const constant = step === undefined ? 1 : step.type === 'number' ? step.value : undefined;
    const stepName = constant === undefined ? by : `${constant}`;
    let source = `const ${from}=${bound(start, 'initial value')},${to}=${bound(limit, 'limit')}`;
    if (constant === undefined) source += `,${by}=${bound(step!, 'step')}`;
    const ahead = `${local.assigned ? `c${from}` : name}`;
    const loopCondition =
      constant === undefined
        ? `(${by}>0?${ahead}<=${to}:${ahead}>=${to})`
        : `${ahead}${constant > 0 ? '<=' : '>='}${to}`;
    // Lua subtracts the step before the first iteration and adds it back, which may round.
    const first =
      start.type === 'number' && Number.isInteger(start.value) ? from : `${from}-(${stepName})+(${stepName})`;
    const copy = local.assigned ? `let ${binding(local, ahead)};` : '';
    const calls = this.#calls;
    const label = this.chunk.unique('f');
    const turn = copy + this.#turn(body, label);
    if (calls === this.#calls && (constant === 1 || constant === -1)) {
      const end = this.chunk.unique('e');
      const counted = countedAhead({ variable: ahead, limit: to, end, step: constant, turn });
      return `{${source};let ${ahead}=${first},${end}=NaN;${label}:while(${loopCondition}){${at(line)}${counted}`;
    }
    return `{${source};${label}:for(let ${ahead}=${first};${loopCondition};${ahead}+=${stepName}){${at(line)}${tick(COUNTER)}${turn}}}`;
  }

  #forIn(statement: Statement & { type: 'for in' }): string {
    const { locals, values, body, line } = statement;
    this.#calls++;
    const iteration = this.chunk.unique('i');
    let source: string;
    if (values.length === 1 && values[0]!.type === 'call') {
      source = `const ${iteration}=iterateResult(${this.#call(values[0])});`;
    } else {
      const adjusted = this.#adjust(values, 3);
      source = `${adjusted.source}const ${iteration}=iterate(${adjusted.names.join(',')});`;
    }
    const variables = locals.map((local, i) => {
      const value = i === 0 ? '.key' : i === 1 ? '.value' : `.variable(${i})`;
      return `let ${binding(local, iteration + value)};`;
    });
    return `{${source}while(${at(line)}${iteration}.advance()){${variables.join('')}${this.#loop(body, line)}}}`;
  }

  /** An expression for a function's return values. */
  #returned(values: readonly Expression[]): string {
    const last = values[values.length - 1];
    if (last === undefined) return 'NOTHING';
    if (values.length === 1) {
      if (last.type === 'call') return this.#call(last, true);
      return last.type === 'vararg' ? 'results(rest)' : this.#value(last);
    }
    return this.#list(values);
  }

  /** An array of the values of a list of expressions. */
  #list(values: readonly Expression[]): string {
    const last = values[values.length - 1];
    if (last === undefined || !isMulti(last))
      return `[${values.map((value) => this.#value(value)).join(',')}]`;
    const start = values.slice(0, -1).map((value) => this.#value(value));
    if (last.type === 'vararg') return `[${[...start, `...${arrayOf(last)}`].join(',')}]`;
    return `append([${start.join(',')}],${this.#call(last as Call)})`;
  }

  // Expressions.

  /** Compiles an expression to a single value. */
  #value(expression: Expression): string {
    return this.#releasing(() => this.#expression(expression));
  }

  #expression(expression: Expression): string {
    switch (expression.type) {
      case 'nil':
        return 'undefined';
      case 'true':
      case 'false':
        return expression.type;
      case 'number':
        return expression.parameter ?? numberSource(this.#constant(expression.value));
      case 'string':
        return expression.parameter ?? quote(expression.value);
      case 'vararg':
        return `${arrayOf(expression)}[0]`;
      case 'function':
        return this.#closure(expression.body);
      case 'local':
        return nameOf(expression.local);
      case 'global':
        return (
          `(globals.entries[${this.chunk.global(expression.name)}]??` +
          `${at(expression.line)}field(globals,${quote(expression.name)}))`
        );
      case 'index': {
        const { object, key, line } = expression;
        const get = key.type === 'string' ? 'field' : 'index';
        const of = this.#value(object);
        return `${at(line)}${get}(${of},${this.#value(key)}${nameArgument(object)})`;
      }
      case 'call': {
        const call = this.#call(expression);
        const result = this.#take();
        return `(isArray(${result}=${call})?${result}[0]:${result})`;
      }
      case 'and':
      case 'or':
        return this.#logical(expression.type, expression.left, expression.right);
      case 'not':
        return `!${this.#condition(expression.operand)}`;
      case 'unary':
        return this.#unary(expression);
      case 'binary':
        return this.#binary(expression);
      case 'table':
        return this.#table(expression.fields);
      case 'single':
        return this.#expression(expression.operand);
    }
  }

  /**
   * Lua stores a function's constants by value, and 0 equals -0. So the function's first zero decides the
   * sign of all its zeros.
   */
  #constant(value: number): number {
    if (value !== 0) return value;
    this.body.zero ??= value;
    return this.body.zero;
  }

  /** A JavaScript condition, in parentheses where it needs them. */
  #condition(expression: Expression): string {
    switch (expression.type) {
      case 'and':
        return `(${this.#condition(expression.left)}&&${this.#condition(expression.right)})`;
      case 'or':
        return `(${this.#condition(expression.left)}||${this.#condition(expression.right)})`;
      case 'single':
        return this.#condition(expression.operand);
      case 'nil':
        return 'false';
      case 'number':
      case 'string':
        return 'true';
    }
    const value = this.#value(expression);
    if (isBoolean(expression)) return value;
    if (expression.type === 'local') return `(${value}!==undefined&&${value}!==false)`;
    return this.#releasing(() => {
      const name = this.#take();
      return `((${name}=${value})!==undefined&&${name}!==false)`;
    });
  }

  #logical(operator: 'and' | 'or', left: Expression, right: Expression): string {
    const first = this.#value(left);
    const second = this.#value(right);
    if (isBoolean(left)) return `(${first}${operator === 'and' ? '&&' : '||'}${second})`;
    let source = '';
    let name = first;
    if (left.type !== 'local') {
      name = this.#take();
      source = `${name}=${first},`;
    }
    const isFalse = `${name}===undefined||${name}===false`;
    return operator === 'and'
      ? `(${source}${isFalse}?${name}:${second})`
      : `(${source}${isFalse}?${second}:${name})`;
  }

  /**
   * Evaluates an operand before the operation. Returns an assignment to a temporary, if needed, and the
   * expression for the value. The order of reads matches Lua's: a local is read only when the operation runs,
   * but an upvalue is read before the next operand is evaluated.
   */
  #operand(expression: Expression, next?: Expression): { before: string; name: string } {
    const inner = unwrapped(expression);
    const value = this.#value(inner);
    const stays =
      isConstant(inner) ||
      (inner.type === 'local' &&
        (!inner.upvalue || next === undefined || isConstant(next) || next.type === 'local'));
    if (stays) return { before: '', name: value };
    const name = this.#take();
    return { before: `${name}=${value},`, name };
  }

  #unary(expression: Expression & { type: 'unary' }): string {
    const { operand, operator, line } = expression;
    if (operator === '#') return `${at(line)}length(${this.#value(operand)}${nameArgument(operand)})`;
    if (isNumber(operand)) return `(-${this.#value(operand)})`;
    const { before, name } = this.#operand(operand);
    return `(${before}typeof ${name}==='number'?-${name}:${at(line)}negate(${name}${nameArgument(operand)}))`;
  }

  #binary(expression: Binary): string {
    const { operator, line } = expression;
    const left = this.#operand(expression.left, expression.right);
    const right = this.#operand(expression.right);
    const [a, b] = [left.name, right.name];
    const before = left.before + right.before;
    const both = (type: 'number' | 'string', isKnown: (operand: Expression) => boolean): string => {
      const tests = [isKnown(expression.left) ? '' : a, isKnown(expression.right) ? '' : b]
        .filter((name) => name !== '')
        .map((name) => `typeof ${name}==='${type}'`);
      return tests.join('&&');
    };
    const choose = (test: string, fast: string, slow: string): string =>
      test === '' ? `(${before}${fast})` : `(${before}${test}?${fast}:${at(line)}${slow})`;
    const names = operandNames(expression.left, expression.right);
    switch (operator) {
      case '==':
      case '~=': {
        const same = `${a}===${b}`;
        const equal =
          isConstant(expression.left) || isConstant(expression.right)
            ? same
            : `(${same}||${at(line)}equal(${a},${b}))`;
        return `(${before}${operator === '==' ? equal : `!(${equal})`})`;
      }
      case '<':
        return choose(both('number', isNumber), `${a}<${b}`, `less(${a},${b})`);
      case '<=':
        return choose(both('number', isNumber), `${a}<=${b}`, `lessOrEqual(${a},${b})`);
      case '>':
        return choose(both('number', isNumber), `${a}>${b}`, `less(${b},${a})`);
      case '>=':
        return choose(both('number', isNumber), `${a}>=${b}`, `lessOrEqual(${b},${a})`);
      case '..': {
        const text = this.#take();
        const joined = `((${text}=${a}+${b}).length>${UNCHECKED_BYTES}?checked(${text}):${text})`;
        return choose(both('string', isString), joined, `concatenate(${a},${b}${names})`);
      }
      default: {
        let fast = `${a}${operator}${b}`;
        if (operator === '%') fast = modulo(a, b);
        if (operator === '^') fast = b === '2' ? `${a}*${a}` : `power(${a},${b})`;
        return choose(both('number', isNumber), fast, `${ARITHMETIC[operator]}(${a},${b}${names})`);
      }
    }
  }

  #table(fields: readonly Field[]): string {
    const last = fields[fields.length - 1];
    const positional = fields.filter((each) => each.key === undefined);
    const isOpen = last !== undefined && last.key === undefined && isMulti(last.value);
    const counted = positional.length - (isOpen ? 1 : 0);
    const keyed = fields.length - positional.length;
    // Lua sizes the table in advance for a list of literals (templates.ts), but not for the values of `...`.
    const list = last?.value.type === 'vararg' ? last.value.parameter : undefined;
    const sizes =
      list === undefined
        ? constructorSizes(counted, keyed).join(',')
        : `...constructorSizes(${counted}+${list}.length,${keyed})`;
    if (positional.length === fields.length)
      return `new LuaTable(${this.#list(positional.map((each) => each.value))},${sizes})`;
    if (fields.every(({ key }) => key?.type === 'string')) {
      const entries = fields.map(({ key, value }) => `${this.#value(key!)},${this.#value(value)}`);
      return `LuaTable.ofFields([${entries.join(',')}],${capacityFor(keyed)})`;
    }
    const table = this.#take();
    const items = positional.length > 0 ? this.#take() : '';
    const steps = fields.map(({ key, value, line }) => {
      if (key?.type === 'string') return `${table}.setField(${this.#value(key)},${this.#value(value)})`;
      if (key !== undefined) return `${at(line)}setIndex(${table},${this.#value(key)},${this.#value(value)})`;
      if (value !== last?.value || !isMulti(value)) return `${items}.push(${this.#value(value)})`;
      return `append(${items},${value.type === 'call' ? this.#call(value) : arrayOf(value as Vararg)})`;
    });
    const end = items === '' ? table : `${table}.fill(${items})`;
    return `(${table}=new LuaTable([],${sizes}),${items === '' ? '' : `${items}=[],`}${steps.join(',')},${end})`;
  }

  /** An expression for all the results of a call. */
  #call(call: Call, isTail = false): string {
    this.#calls++;
    return this.#releasing(() => {
      const { callee, method, args, line } = call;
      const name = method === undefined ? describe(callee) : `method '${method}'`;
      const mark = at(line, quote(name), isTail);
      let target: string;
      const given: string[] = [];
      if (method !== undefined) {
        const object = this.#take();
        const found = this.#take();
        const get = `${at(line)}field(${object}=${this.#value(callee)},${quote(method)}${nameArgument(callee)})`;
        target = `(typeof(${found}=${get})==='function'?${found}:callable(${found},${quote(name)}))`;
        given.push(object);
      } else if (callee.type === 'local' && callee.local.holds === 'function') {
        target = callee.local.callee?.isDeferred ? linked(nameOf(callee.local)) : nameOf(callee.local);
      } else {
        let value = this.#value(callee);
        if (callee.type === 'global' && callee.name === 'error')
          value = `errorAt(${value},chunkName,${line})`;
        const found = this.#take();
        const label = name === '' ? '' : `,${quote(name)}`;
        target = `(typeof(${found}=${value})==='function'?${found}:callable(${found}${label}))`;
      }
      // The generated text between the callee and the first argument.
      let open = '(';
      if (isTail && mayChainTailCalls(call)) {
        const [chain, held] = [this.#take(), this.#take()];
        const trampolineCall = `trampolined${this.isGenerator ? 'Twin' : ''}(${held})`;
        target = `(${held}=${target},(${chain}=typeof this==='number'?this+1:1)>${DIRECT_TAIL_CALLS}?${trampolineCall}:${held})`;
        open = `.call(${chain},`;
      } else if (MAY_NAME_SERVER_CALL.test(name)) {
        open = `.call({chunkName,line:${line}},`;
      }
      const last = args[args.length - 1];
      if (this.isGenerator) {
        const callable = this.#take();
        const list = this.#take();
        const values = args.length === 0 ? `[${given.join(',')}]` : this.#list(args);
        const all = given.length === 0 || args.length === 0 ? values : `[${given[0]},...${values}]`;
        return (
          `(${callable}=${target},${list}=${all},` +
          `${callable}.twin?(yield*(${mark}${callable}.twin${open}...${list}))):${mark}${callable}${open}...${list}))`
        );
      }
      if (last?.type !== 'call') {
        for (const arg of args)
          given.push(arg.type === 'vararg' && arg === last ? `...${arrayOf(arg)}` : this.#value(arg));
        // V8 reports a call's position at the name if the callee is an identifier, otherwise at the parenthesis.
        return /^v\d+$/.test(target)
          ? `${mark}${target}(${given.join(',')})`
          : `${target}${mark}${open}${given.join(',')})`;
      }
      // The last argument is a call, whose number of results is only known at run time. Usually it is one.
      const callable = this.#take();
      let before = `${callable}=${target}`;
      for (const arg of args.slice(0, -1)) {
        const value = this.#value(arg);
        if (isConstant(arg)) {
          given.push(value);
        } else {
          const held = this.#take();
          before += `,${held}=${value}`;
          given.push(held);
        }
      }
      const inner = this.#call(last);
      const result = this.#take();
      const start = given.map((each) => `${each},`).join('');
      return (
        `(${before},${result}=${inner},isArray(${result})?` +
        `${mark}${callable}${open}${start}...${result}):${mark}${callable}${open}${start}${result}))`
      );
    });
  }
}

/** Modulo of two numbers. For non-negative integers, the integer instruction gives the same result as Lua's formula. */
function modulo(a: string, b: string): string {
  const formula = `${a}-floor(${a}/${b})*${b}`;
  if (/^[1-9]\d{0,8}$/.test(b)) return `(${a}>=0&&(${a}|0)===${a}?${a}%${b}|0:${formula})`;
  return `(${a}>=0&&${b}>0&&(${a}|0)===${a}&&(${b}|0)===${b}?${a}%${b}|0:${formula})`;
}
