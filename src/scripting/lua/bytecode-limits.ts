/**
 * The limits of Lua 5.1's bytecode. Generated JavaScript has none of them, but Valkey does not start from a file with a library
 * that exceeds one. This pass counts what Lua's compiler would allocate for each function. Registers, constants and variables
 * are exact. Instructions are an upper bound. The parser checks the limits that do not depend on bytecode.
 */

import { isMulti } from './analysis.js';
import type { Binary, Block, Call, Expression, Field, FunctionBody, Local, Statement } from './syntax.js';

const MAX_REGISTERS = 249;
/** Applies separately to constants and to nested functions. */
const MAX_CONSTANTS = 2 ** 18 - 1;
const MAX_JUMP = 2 ** 17 - 1;
const MAX_DECLARATIONS = 2 ** 15 - 1;
/** An instruction can name this many constants. Later ones have to be loaded into a register. */
const INLINE_CONSTANTS = 256;
/** A table constructor keeps this many items in registers before it stores them. */
const ITEMS_PER_STORE = 50;
/** The registers that hold the internal state of a `for` loop. */
const LOOP_REGISTERS = 3;

export class BytecodeLimit {
  constructor(
    readonly line: number,
    readonly message: string,
  ) {}
}

/** Returns the first limit that a chunk exceeds, or null. */
export function exceededLimit(main: FunctionBody): BytecodeLimit | null {
  try {
    new FunctionCounter(main).count();
    return null;
  } catch (error) {
    if (error instanceof BytecodeLimit) return error;
    throw error;
  }
}

/** A list of jumps whose target is not known yet, represented by the position of its first jump. */
type Jumps = number;
const NO_JUMPS: Jumps = Infinity;

type Constant = string | number | boolean | undefined;

/** An expression whose value has not been stored in its final register yet. */
type Operand = (
  | { readonly kind: 'constant'; readonly value: Constant }
  | { readonly kind: 'local'; readonly local: Local }
  /** In the highest register. */
  | { readonly kind: 'temporary' }
  /** The result of the last instruction, which can go to any register. */
  | { readonly kind: 'result' | 'negation' | 'concatenation' }
  | { readonly kind: 'comparison'; readonly jump: Jumps }
) & { readonly ifTrue?: Jumps; readonly ifFalse?: Jumps };

const TEMPORARY: Operand = { kind: 'temporary' };

const firstJump = ({ ifTrue = NO_JUMPS, ifFalse = NO_JUMPS }: Operand): Jumps => Math.min(ifTrue, ifFalse);
const hasJumps = (operand: Operand): boolean => firstJump(operand) !== NO_JUMPS;
const isInRegister = ({ kind }: Operand): boolean => kind === 'local' || kind === 'temporary';
const isTruthy = (value: Constant): boolean => value !== undefined && value !== false;

const numberOf = (operand: Operand): number | undefined =>
  operand.kind === 'constant' && typeof operand.value === 'number' && !hasJumps(operand)
    ? operand.value
    : undefined;

/** The operators that Lua computes at compile time, unless the result is NaN. */
const FOLDED: Readonly<Record<string, (a: number, b: number) => number>> = {
  '+': (a, b) => a + b,
  '-': (a, b) => a - b,
  '*': (a, b) => a * b,
  '/': (a, b) => (b === 0 ? Number.NaN : a / b),
  '%': (a, b) => a - Math.floor(a / b) * b,
  '^': (a, b) => a ** b,
};

class FunctionCounter {
  #line: number;
  #registers = 0;
  #instructions = 0;
  #declarations = 0;
  #functions = 0;
  /** The function's constants, with their indices. */
  readonly #constants = new Map<Constant, number>();
  /** The jumps whose target is the next instruction. */
  #pendingJumps = NO_JUMPS;
  #breaks = NO_JUMPS;

  constructor(private readonly body: FunctionBody) {
    this.#line = body.line;
  }

  count(): void {
    const parameters = this.body.parameters.length + (this.body.oldVararg === undefined ? 0 : 1);
    this.#declare(parameters);
    this.#reserve(parameters);
    this.#statements(this.body.body);
    this.#emit();
  }

  // Limits.

  #check(count: number, limit: number, error: string, unit: string): void {
    if (count > limit) throw new BytecodeLimit(this.#line, `${error} (more than ${limit} ${unit})`);
  }

  #reserve(count: number): void {
    this.#registers += count;
    this.#check(this.#registers, MAX_REGISTERS, 'function or expression too complex', 'registers');
  }

  #declare(count: number): void {
    this.#declarations += count;
    this.#check(this.#declarations, MAX_DECLARATIONS, 'too many local variables', 'in one function');
  }

  #constant(value: Constant): number {
    const index = this.#constants.get(value) ?? this.#constants.size;
    this.#constants.set(value, index);
    this.#check(this.#constants.size, MAX_CONSTANTS, 'constant table overflow', 'constants');
    return index;
  }

  #checkDistance(instructions: number): void {
    this.#check(instructions, MAX_JUMP, 'control structure too long', 'instructions');
  }

  // Instructions and jumps.

  #emit(count = 1): void {
    this.#checkDistance(this.#instructions - this.#pendingJumps);
    this.#pendingJumps = NO_JUMPS;
    this.#instructions += count;
  }

  /** Emits a jump. Pending jumps, which would land on this jump, go to its target instead. */
  #jump(): Jumps {
    const jumps = Math.min(this.#pendingJumps, this.#instructions);
    this.#emit();
    return jumps;
  }

  #land(jumps: Jumps | undefined): void {
    this.#pendingJumps = Math.min(this.#pendingJumps, jumps ?? NO_JUMPS);
  }

  // Operands.

  #release(operand: Operand): void {
    if (operand.kind === 'temporary') this.#registers--;
  }

  /** Counts the instructions that put a value into a register which is already reserved. */
  #load(operand: Operand): void {
    if (operand.kind === 'constant' && typeof operand.value === 'number') this.#constant(operand.value);
    if (operand.kind === 'constant' || operand.kind === 'local') this.#emit();
    const jumps = Math.min(firstJump(operand), operand.kind === 'comparison' ? operand.jump : NO_JUMPS);
    if (jumps === NO_JUMPS) return;
    // Turning a conditional jump into a boolean takes up to three instructions: load false, load true, and a jump over both.
    this.#emit(3);
    this.#land(jumps);
  }

  #push(operand: Operand): Operand {
    this.#release(operand);
    this.#reserve(1);
    this.#load(operand);
    return TEMPORARY;
  }

  #inRegister(operand: Operand): Operand {
    return isInRegister(operand) && !hasJumps(operand) ? operand : this.#push(operand);
  }

  #inRegisterOrInline(operand: Operand): Operand {
    if (operand.kind !== 'constant' || hasJumps(operand)) return this.#inRegister(operand);
    const mayInline = typeof operand.value === 'string' || this.#constants.size < INLINE_CONSTANTS;
    return mayInline && this.#constant(operand.value) < INLINE_CONSTANTS ? operand : this.#push(operand);
  }

  /** One instruction that consumes its operands. */
  #operation(...operands: Operand[]): void {
    for (const operand of operands) this.#release(operand);
    this.#emit();
  }

  /** One instruction that tests a value, and leaves the operand's jumps alone. */
  #test(operand: Operand): void {
    this.#operation(
      isInRegister(operand) ? operand : this.#push({ ...operand, ifTrue: NO_JUMPS, ifFalse: NO_JUMPS }),
    );
  }

  /** Returns the jumps that are taken if the operand's truth is `when`. Otherwise the code falls through. */
  #jumpIf(when: boolean, operand: Operand): Jumps {
    let jump = NO_JUMPS;
    if (operand.kind === 'comparison') {
      jump = operand.jump;
    } else if (operand.kind !== 'constant' || isTruthy(operand.value) === when) {
      // Lua replaces a `not` instruction with the test, so a negation needs no further instruction.
      if (operand.kind !== 'negation') this.#test(operand);
      jump = this.#jump();
    }
    this.#land(when ? operand.ifFalse : operand.ifTrue);
    return Math.min(jump, (when ? operand.ifTrue : operand.ifFalse) ?? NO_JUMPS);
  }

  // Expressions.

  #evaluate(expression: Expression): Operand {
    switch (expression.type) {
      case 'nil':
        return { kind: 'constant', value: undefined };
      case 'true':
      case 'false':
        return { kind: 'constant', value: expression.type === 'true' };
      case 'string':
        this.#constant(expression.value);
        return { kind: 'constant', value: expression.value };
      case 'number':
        return { kind: 'constant', value: expression.value };
      case 'local':
        return expression.upvalue ? this.#result() : { kind: 'local', local: expression.local };
      case 'global':
        this.#constant(expression.name);
        return this.#result();
      case 'vararg':
        return this.#result();
      case 'function':
        return this.#closure(expression.body);
      case 'index':
        return this.#result(...this.#objectAndKey(expression));
      case 'call':
        return this.#call(expression);
      case 'and':
      case 'or':
        return this.#logical(expression.type === 'or', expression.left, expression.right);
      case 'not':
        return this.#not(this.#evaluate(expression.operand));
      case 'unary': {
        const operand = this.#evaluate(expression.operand);
        const number = expression.operator === '-' ? numberOf(operand) : undefined;
        if (number !== undefined) return { kind: 'constant', value: -number };
        return this.#result(this.#inRegister(operand));
      }
      case 'binary':
        return this.#binary(expression);
      case 'table':
        return this.#table(expression.fields);
      case 'single':
        return this.#evaluate(expression.operand);
    }
  }

  #result(...operands: Operand[]): Operand {
    this.#operation(...operands);
    return { kind: 'result' };
  }

  #closure(body: FunctionBody): Operand {
    new FunctionCounter(body).count();
    this.#check(++this.#functions, MAX_CONSTANTS, 'constant table overflow', 'functions');
    this.#emit(1 + body.upvalues.size);
    return { kind: 'result' };
  }

  #objectAndKey({ object, key }: Expression & { type: 'index' }): Operand[] {
    return [this.#inRegister(this.#evaluate(object)), this.#inRegisterOrInline(this.#evaluate(key))];
  }

  #call({ callee, method, args }: Call): Operand {
    const base = this.#registers;
    const target = this.#evaluate(callee);
    if (method === undefined) {
      this.#push(target);
    } else {
      const name = this.#evaluate({ type: 'string', value: method });
      this.#release(this.#inRegister(target));
      this.#reserve(2);
      this.#operation(this.#inRegisterOrInline(name));
    }
    this.#pushAll(args);
    this.#emit();
    this.#registers = base + 1;
    return TEMPORARY;
  }

  /** Puts the values into new registers, padded with nil up to `count`. */
  #pushAll(values: readonly Expression[], count = 0): void {
    for (const value of values) this.#push(this.#evaluate(value));
    if (count <= values.length) return;
    this.#reserve(count - values.length);
    this.#emit();
  }

  #logical(isOr: boolean, left: Expression, right: Expression): Operand {
    const jumps = this.#jumpIf(isOr, this.#evaluate(left));
    const operand = this.#evaluate(right);
    const list = isOr ? 'ifTrue' : 'ifFalse';
    return { ...operand, [list]: Math.min(jumps, operand[list] ?? NO_JUMPS) };
  }

  #not(operand: Operand): Operand {
    const swapped = { ifTrue: operand.ifFalse ?? NO_JUMPS, ifFalse: operand.ifTrue ?? NO_JUMPS };
    if (operand.kind === 'constant') return { kind: 'constant', value: !isTruthy(operand.value), ...swapped };
    if (operand.kind === 'comparison') return { ...operand, ...swapped };
    this.#test(operand);
    return { kind: 'negation', ...swapped };
  }

  #binary({ operator, left, right }: Binary): Operand {
    const first = this.#evaluate(left);
    if (operator === '..') {
      this.#push(first);
      const second = this.#evaluate(right);
      // Lua joins a whole chain of `..` with one instruction.
      if (second.kind === 'concatenation' && !hasJumps(second)) this.#release(TEMPORARY);
      else this.#operation(TEMPORARY, this.#push(second));
      return { kind: 'concatenation' };
    }
    const fold = FOLDED[operator];
    const a = numberOf(first);
    if (fold !== undefined && a !== undefined) {
      const second = this.#evaluate(right);
      const b = numberOf(second);
      const value = b === undefined ? Number.NaN : fold(a, b);
      if (!Number.isNaN(value)) return { kind: 'constant', value };
      return this.#result(this.#inRegisterOrInline(second), this.#inRegisterOrInline(first));
    }
    this.#operation(this.#inRegisterOrInline(first), this.#inRegisterOrInline(this.#evaluate(right)));
    return fold === undefined ? { kind: 'comparison', jump: this.#jump() } : { kind: 'result' };
  }

  #table(fields: readonly Field[]): Operand {
    this.#push(this.#result());
    const base = this.#registers;
    for (const { key, value } of fields) {
      if (key === undefined) this.#push(this.#evaluate(value));
      else
        this.#operation(
          this.#inRegisterOrInline(this.#evaluate(key)),
          this.#inRegisterOrInline(this.#evaluate(value)),
        );
      if (this.#registers - base === ITEMS_PER_STORE) this.#storeItems(base);
    }
    if (this.#registers > base) this.#storeItems(base);
    return TEMPORARY;
  }

  #storeItems(base: number): void {
    this.#emit(2);
    this.#registers = base;
  }

  // Statements.

  #statements(block: Block): void {
    for (const statement of block) {
      this.#line = statement.begins ?? this.#line;
      const base = this.#registers;
      this.#statement(statement);
      const declared =
        statement.type === 'local' ? statement.locals.length : statement.type === 'local function' ? 1 : 0;
      this.#declare(declared);
      this.#registers = base + declared;
    }
  }

  #block(block: Block): void {
    const base = this.#registers;
    this.#statements(block);
    if (this.#registers > base) this.#closeUpvalues();
    this.#registers = base;
  }

  #closeUpvalues(): void {
    if (this.body.isCaptured) this.#emit();
  }

  #statement(statement: Statement): void {
    switch (statement.type) {
      case 'local':
        this.#pushAll(statement.values, statement.locals.length);
        break;
      case 'local function':
        this.#push(this.#closure(statement.body));
        break;
      case 'assign':
        this.#assign(statement.targets, statement.values);
        break;
      case 'call':
        this.#call(statement.call);
        break;
      case 'do':
        this.#block(statement.body);
        break;
      case 'if':
        this.#if(statement);
        break;
      case 'while':
        this.#loop(() => {
          this.#breaks = this.#jumpIf(false, this.#evaluate(statement.condition));
          this.#block(statement.body);
        });
        break;
      case 'repeat':
        this.#loop(() => {
          this.#statements(statement.body);
          this.#jumpIf(false, this.#evaluate(statement.condition));
          if (this.body.isCaptured) this.#emit(3);
        });
        break;
      case 'for':
        this.#pushAll([statement.start, statement.limit, statement.step ?? { type: 'number', value: 1 }]);
        this.#forBody(1, statement.body);
        break;
      case 'for in':
        this.#pushAll(statement.values, LOOP_REGISTERS);
        // Calling the iterator needs registers for a copy of the loop's state.
        this.#reserve(LOOP_REGISTERS);
        this.#registers -= LOOP_REGISTERS;
        this.#forBody(statement.locals.length, statement.body);
        break;
      case 'return': {
        const [value, ...more] = statement.values;
        if (value === undefined || more.length > 0 || isMulti(value)) this.#pushAll(statement.values);
        else this.#inRegister(this.#evaluate(value));
        this.#emit();
        break;
      }
      case 'break':
        this.#closeUpvalues();
        this.#breaks = Math.min(this.#breaks, this.#jump());
        break;
    }
  }

  #assign(targets: readonly Expression[], values: readonly Expression[]): void {
    /**
     * The locals that an earlier target uses as its table or key. If such a local is also assigned, Lua
     * copies it first.
     */
    const indexing = new Set<Local>();
    for (const target of targets) {
      if (target.type === 'global') {
        this.#constant(target.name);
      } else if (target.type === 'index') {
        for (const part of this.#objectAndKey(target)) if (part.kind === 'local') indexing.add(part.local);
      } else if (target.type === 'local' && indexing.delete(target.local)) {
        this.#push({ kind: 'local', local: target.local });
      }
    }
    if (values.length === targets.length) {
      this.#pushAll(values.slice(0, -1));
      this.#store(targets.at(-1)!, this.#evaluate(values.at(-1)!));
      if (targets.length > 1) this.#emit(targets.length - 1);
    } else {
      this.#pushAll(values, targets.length);
      this.#emit(targets.length);
    }
  }

  #store(target: Expression, value: Operand): void {
    if (target.type === 'index') this.#operation(this.#inRegisterOrInline(value));
    else if (target.type !== 'local' || target.upvalue) this.#operation(this.#inRegister(value));
    else this.#load(value.kind === 'temporary' ? { ...value, kind: 'local', local: target.local } : value);
  }

  #if({ clauses, otherwise }: Statement & { type: 'if' }): void {
    let exits = NO_JUMPS;
    for (const [i, { condition, body }] of clauses.entries()) {
      const skips = this.#jumpIf(false, this.#evaluate(condition));
      this.#block(body);
      if (i < clauses.length - 1 || otherwise !== undefined) exits = Math.min(exits, this.#jump());
      this.#land(skips);
    }
    this.#block(otherwise ?? []);
    this.#land(exits);
  }

  #forBody(variables: number, body: Block): void {
    this.#declare(LOOP_REGISTERS + variables);
    this.#reserve(variables);
    this.#loop(() => {
      this.#emit();
      this.#block(body);
      this.#closeUpvalues();
      this.#emit();
    });
  }

  /** Counts a loop. The callback `count` counts its instructions, except the jump back to the start. */
  #loop(count: () => void): void {
    const outer = this.#breaks;
    const start = this.#instructions;
    this.#breaks = NO_JUMPS;
    count();
    this.#emit();
    this.#checkDistance(this.#instructions - start);
    this.#land(this.#breaks);
    this.#breaks = outer;
  }
}
