/**
 * What is changed in a library's source before V8 gets it, so that a function can be stopped: every loop, function, `catch` and
 * `finally` begins with a step, which counts down and asks the server now and then (STEP). A stop is an exception that a `catch`
 * sees no more of than its first step, which throws it again.
 *
 * Exceptions have no stack traces, which Node would format outside the library's world. So functions know the line that they are at
 * and say it when an exception leaves them.
 *
 * There are no promises for a function, since nothing may run when its call has ended: async functions get a body that says so
 * when they are called (bundled packages are full of some that nobody calls). `import()` is refused: Node would answer it with a
 * promise of its own world.
 *
 * Text is only inserted or taken out, never a line break: lines stay what they are.
 */
import {
  type AnonymousFunctionDeclaration,
  type AnyNode,
  type ArrowFunctionExpression,
  type FunctionDeclaration,
  type FunctionExpression,
  type MethodDefinition,
  type Node,
  type Position,
  type Property,
  parse,
  type SpreadElement,
} from 'acorn';

/** Names that the source may not use; realm.ts declares them around it. */
export const RESERVED = 'kvasir$';
/** Copying a long list counts as many steps: an array that was doubled 27 times would end the process. */
const WEIGH = `${RESERVED}weigh(`;
const STEP = `--${RESERVED}left<0&&(${RESERVED}left=${RESERVED}tick())`;
/** The line of the statement that a function is at, and what tells it of an exception that leaves the function. */
const LINE = `${RESERVED}line`;
const TRACED = [
  `let ${LINE}=0;try{`,
  `}catch(${RESERVED}error){throw ${RESERVED}at(${RESERVED}error,${LINE})}`,
] as const;
const NO_ASYNC = `${RESERVED}noAsync()`;

function syntaxError(what: string, library: string, { line, column }: Position): Error {
  return new Error(`SyntaxError: ${what} (${library}:${line}:${column + 1})`);
}

function refuse(library: string, what: string, { loc }: Node): never {
  throw syntaxError(what, library, loc!.start);
}

/** @throws an Error with the place in its message: `SyntaxError: Unexpected token (mylib:3:7)`, lines and columns from 1. */
export function instrument(library: string, source: string): string {
  return new Instrumenter(library, source).run();
}

class Instrumenter {
  /** In the order of the text. */
  readonly #pieces: string[] = [];
  /** How much of the source is in the pieces, or left out. */
  #at = 0;

  constructor(
    private readonly library: string,
    private readonly source: string,
  ) {}

  run(): string {
    this.#visit(this.#parse());
    this.#copy(this.source.length);
    // What began with #! is a comment in the middle of a program, too.
    const text = this.#pieces.join('').replace(/^#!/, '//');
    return `${TRACED[0]}${text}\n${TRACED[1]}`;
  }

  /** As a module: those are strict, know no HTML comments, and allow neither `return` nor `with` outside functions. */
  #parse(): AnyNode {
    try {
      return parse(this.source, {
        ecmaVersion: 'latest',
        sourceType: 'module',
        allowAwaitOutsideFunction: false,
        allowHashBang: true,
        locations: true,
      });
    } catch (error) {
      const { message, loc } = error as Error & { loc?: Position };
      throw loc === undefined ? error : syntaxError(message.replace(/ \(\d+:\d+\)$/, ''), this.library, loc);
    }
  }

  #copy(end: number): void {
    this.#pieces.push(this.source.slice(this.#at, end));
    this.#at = end;
  }

  #insert(position: number, text: string): void {
    this.#copy(position);
    this.#pieces.push(text);
  }

  /** Takes the source out up to `end`, but for its line breaks. */
  #replace(start: number, end: number, text: string): void {
    this.#insert(start, text);
    this.#pieces.push(this.source.slice(start, end).replace(/[^\n\r\u2028\u2029]+/g, ''));
    this.#at = end;
  }

  #visit(node: AnyNode): void {
    if (isAsyncMethod(node)) this.#asyncMethod(node);
    else if ('async' in node && node.async) this.#asyncFunction(node);
    else {
      this.#check(node);
      this.#children(node);
    }
  }

  #check(node: AnyNode): void {
    switch (node.type) {
      case 'ImportDeclaration':
      case 'ExportNamedDeclaration':
      case 'ExportDefaultDeclaration':
      case 'ExportAllDeclaration':
        refuse(
          this.library,
          'import and export are not supported: bundle the library with kvasir functions deploy',
          node,
        );
        break;
      case 'ImportExpression':
        refuse(this.library, 'import() is not available to functions', node);
        break;
      case 'AwaitExpression':
        refuse(this.library, 'await is only valid in async functions', node);
        break;
      case 'MetaProperty':
        if (node.meta.name === 'import')
          refuse(this.library, 'import.meta is not available to functions', node);
        break;
      case 'Identifier':
        if (node.name.startsWith(RESERVED)) {
          refuse(this.library, `Names that begin with ${RESERVED} are reserved`, node);
        }
    }
  }

  #children(node: AnyNode): void {
    const stepped = steppedPart(node);
    let last: Node | null = null;
    let line = 0;
    for (const child of childrenOf(node)) {
      // `{ a }` is key and value at once.
      if (last !== null && child.start === last.start && child.end === last.end) continue;
      if (isStatementOf(node, child) && child.loc!.start.line !== line) {
        line = child.loc!.start.line;
        this.#insert(child.start, `${LINE}=${line};`);
      }
      if (child === stepped) this.#body(child as AnyNode, 'params' in node);
      else if (node.type === 'ArrayExpression' && child.type === 'SpreadElement')
        this.#spread(child as SpreadElement);
      else this.#visit(child as AnyNode);
      last = child;
    }
  }

  #body(node: AnyNode, ofFunction: boolean): void {
    if (node.type === 'BlockStatement') {
      this.#insert(node.start + 1, `${STEP};${ofFunction ? TRACED[0] : ''}`);
      this.#children(node);
      if (ofFunction) this.#insert(node.end - 1, TRACED[1]);
    } else if (node.type.endsWith('Statement')) {
      this.#insert(node.start, `{${STEP};`);
      this.#visit(node);
      this.#insert(node.end, '}');
    } else {
      this.#insert(node.start, `(${STEP},`);
      this.#visit(node);
      this.#insert(node.end, ')');
    }
  }

  #spread({ argument }: SpreadElement): void {
    this.#insert(argument.start, WEIGH);
    this.#visit(argument);
    this.#insert(argument.end, ')');
  }

  #asyncFunction(node: AsyncFunction): void {
    let text = `()=>${NO_ASYNC}`;
    if (node.type !== 'ArrowFunctionExpression') {
      if (node.id) this.#check(node.id);
      text = `function ${node.id?.name ?? ''}(){${NO_ASYNC}}`;
    }
    this.#replace(node.start, node.end, text);
  }

  /** `static async *[key](…) {…}`: what is before and behind the key is written anew. */
  #asyncMethod({ start, end, key, computed, ...node }: AsyncMethod): void {
    const isStatic = 'static' in node && node.static;
    this.#replace(start, key.start, `${isStatic ? 'static ' : ''}${computed ? '[' : ''}`);
    this.#visit(key);
    this.#replace(key.end, end, `${computed ? ']' : ''}(){${NO_ASYNC}}`);
  }
}

type AsyncFunction =
  | ArrowFunctionExpression
  | FunctionDeclaration
  | AnonymousFunctionDeclaration
  | FunctionExpression;
type AsyncMethod = MethodDefinition | Property;

function isAsyncMethod(node: AnyNode): node is AsyncMethod {
  const isMethod = node.type === 'MethodDefinition' || (node.type === 'Property' && node.method);
  return isMethod && (node.value as FunctionExpression).async;
}

/** The part that runs again and again, or when something was thrown. */
function steppedPart(node: AnyNode): Node | null {
  switch (node.type) {
    case 'ForStatement':
    case 'ForInStatement':
    case 'ForOfStatement':
    case 'WhileStatement':
    case 'DoWhileStatement':
    case 'FunctionDeclaration':
    case 'FunctionExpression':
    case 'ArrowFunctionExpression':
    case 'CatchClause':
      return node.body;
    case 'TryStatement':
      return node.finalizer ?? null;
    default:
      return null;
  }
}

/** Whether it is one of several that follow each other. */
function isStatementOf(node: AnyNode, child: Node): boolean {
  if (node.type === 'SwitchCase') return child !== node.test;
  return node.type === 'Program' || node.type === 'BlockStatement' || node.type === 'StaticBlock';
}

/** In the order of the text. */
function childrenOf(node: AnyNode): Node[] {
  const children: Node[] = [];
  let ordered = true;
  const add = (value: unknown) => {
    if (!isNode(value)) return;
    ordered &&= children.length === 0 || children.at(-1)!.start <= value.start;
    children.push(value);
  };
  for (const name in node) {
    const value = node[name as keyof AnyNode] as unknown;
    if (Array.isArray(value)) value.forEach(add);
    else add(value);
  }
  // `do` has its test behind its body, templates their texts before the expressions.
  return ordered ? children : children.sort((a, b) => a.start - b.start);
}

function isNode(value: unknown): value is Node {
  return typeof value === 'object' && value !== null && (value as Partial<Node>).type !== undefined;
}
