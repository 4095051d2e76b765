/**
 * Instruments a library's source so that its functions can be stopped. Every loop, function, `catch` and `finally` begins with a
 * STEP, which decrements a counter and periodically calls the server. A stop is an exception, and the STEP at the start of each
 * `catch` throws it again.
 *
 * Exceptions have no stack traces, because Node would format them outside the library's context. Instead, each function tracks
 * its current line and reports it when an exception leaves the function.
 *
 * Promises are unavailable, since nothing may run after a call has ended. The body of an async function is replaced with one that
 * throws (bundled packages contain many that are never called). `import()` is rejected, because Node would return a promise from
 * its own context.
 *
 * Line breaks are never inserted or removed, so line numbers are preserved. The source is parsed as a module and V8 compiles the
 * output as a script, so each rewrite must keep both readings the same: V8 would run unchecked whatever it reads differently.
 */
import {
  type AnonymousFunctionDeclaration,
  type AnyNode,
  type ArrowFunctionExpression,
  type BlockStatement,
  type FunctionDeclaration,
  type FunctionExpression,
  type MethodDefinition,
  type Node,
  type Position,
  type Property,
  parse,
  type SpreadElement,
} from 'acorn';

/** The prefix of names that the source may not use. They are declared in the code that wraps it. */
export const RESERVED = 'kvasir$';
/**
 * Calls weigh(), which counts the spread of a long array as many steps. Otherwise doubling an array 27 times
 * would abort the process.
 */
const WEIGH = `${RESERVED}weigh(`;
const STEP = `--${RESERVED}left<0&&(${RESERVED}left=${RESERVED}tick())`;
/** LINE holds the line of a function's current statement. TRACED reports it when an exception leaves the function. */
const LINE = `${RESERVED}line`;
const TRACED = [
  `let ${LINE}=0;try{`,
  `}catch(${RESERVED}error){throw ${RESERVED}at(${RESERVED}error,${LINE})}`,
] as const;
/** For a function whose body would not be valid as a block. Its exceptions get the line of its caller. */
const UNTRACED = [`let ${LINE}=0;`, ''] as const;
const NO_ASYNC = `${RESERVED}noAsync()`;

function syntaxError(what: string, library: string, { line, column }: Position): Error {
  return new Error(`SyntaxError: ${what} (${library}:${line}:${column + 1})`);
}

function refuse(library: string, what: string, { loc }: Node): never {
  throw syntaxError(what, library, loc!.start);
}

/** @throws an Error whose message has the 1-based line and column: `SyntaxError: Unexpected token (mylib:3:7)`. */
export function instrument(library: string, source: string): string {
  return new Instrumenter(library, source).run();
}

/**
 * Returns a text that compiles only if `output` uses neither `import` nor `async` as a keyword. An escape is valid in every
 * other place where these words can be. With it V8 itself confirms that a library cannot get a promise.
 */
export const escapeForbiddenKeywords = (output: string): string =>
  output.replaceAll('import', 'im\\u0070ort').replaceAll('async', 'as\\u0079nc');

class Instrumenter {
  /** The pieces of the output, in source order. */
  readonly #pieces: string[] = [];
  /** The source offset up to which text has been copied to #pieces or dropped. */
  #at = 0;

  constructor(
    private readonly library: string,
    private readonly source: string,
  ) {}

  run(): string {
    this.#visit(this.#parse());
    this.#copy(this.source.length);
    // The source will be wrapped, and #! is only valid at the very start.
    const text = this.#pieces.join('').replace(/^#!/, '//');
    return `${TRACED[0]}${text}\n${TRACED[1]}`;
  }

  /** Parses as a module: modules are strict, have no HTML comments, and allow neither `with` nor a top-level `return`. */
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

  /** Replaces the source from `start` to `end`, keeping its line breaks. */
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
      // In a module `a <!--b` is a comparison. In a script it would begin a comment.
      if (node.type === 'UnaryExpression' && this.source.startsWith('<!--', node.start - 1))
        this.#insert(node.start, ' ');
      this.#children(node);
      // A rewritten initializer or next member could defeat automatic semicolon insertion. Between statements, the
      // assignment to LINE prevents that.
      if (node.type === 'PropertyDefinition') this.#insert(node.end, ';');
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
      // In the shorthand `{ a }`, the key and the value are the same text, so visit it once.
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
      const [before, after] = !ofFunction ? ['', ''] : redeclaresFunction(node) ? UNTRACED : TRACED;
      this.#insert(node.start + 1, `${STEP};${before}`);
      this.#children(node);
      this.#insert(node.end - 1, after);
    } else if (node.type.endsWith('Statement') || node.type === 'VariableDeclaration') {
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
    // A node's range leaves out its parentheses, which a comma expression needs.
    this.#insert(argument.start, `${WEIGH}(`);
    this.#visit(argument);
    this.#insert(argument.end, '))');
  }

  #asyncFunction(node: AsyncFunction): void {
    let text = `()=>${NO_ASYNC}`;
    if (node.type !== 'ArrowFunctionExpression') {
      if (node.id) this.#check(node.id);
      text = `function ${node.id?.name ?? ''}(){${NO_ASYNC}}`;
    }
    this.#replace(node.start, node.end, text);
  }

  /** `static async *[key](…) {…}`: rewrites the text before and after the key. */
  #asyncMethod({ start, end, key, computed, ...node }: AsyncMethod): void {
    const isStatic = 'static' in node && node.static;
    this.#replace(start, key.start, `${isStatic ? 'static ' : ''}${computed ? '[(' : ''}`);
    this.#visit(key);
    this.#replace(key.end, end, `${computed ? ')]' : ''}(){${NO_ASYNC}}`);
  }
}

type AsyncFunction =
  ArrowFunctionExpression | FunctionDeclaration | AnonymousFunctionDeclaration | FunctionExpression;
type AsyncMethod = MethodDefinition | Property;

function isAsyncMethod(node: AnyNode): node is AsyncMethod {
  const isMethod = node.type === 'MethodDefinition' || (node.type === 'Property' && node.method);
  return isMethod && (node.value as FunctionExpression).async;
}

/** The child that gets a STEP: the body of a loop, function, `catch` or `finally`. */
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

/** Whether a function's body declares a function whose name it declares again, which a block may not. */
function redeclaresFunction(body: BlockStatement): boolean {
  const functions = body.body.flatMap((one) => (one.type === 'FunctionDeclaration' ? one.id.name : []));
  if (functions.length === 0) return false;
  const names = new Set(functions);
  return names.size < functions.length || declaresVar(body, names, false);
}

/** @param isTarget `node` is part of what a `var` declares */
function declaresVar(node: AnyNode, names: ReadonlySet<string>, isTarget: boolean): boolean {
  if (node.type === 'Identifier') return isTarget && names.has(node.name);
  if (node.type === 'VariableDeclaration')
    return node.kind === 'var' && node.declarations.some(({ id }) => declaresVar(id, names, true));
  if ('params' in node || node.type.endsWith('Expression')) return false;
  return childrenOf(node).some((child) => declaresVar(child as AnyNode, names, isTarget));
}

/** Whether `child` is part of a statement list. */
function isStatementOf(node: AnyNode, child: Node): boolean {
  if (node.type === 'SwitchCase') return child !== node.test;
  return node.type === 'Program' || node.type === 'BlockStatement' || node.type === 'StaticBlock';
}

/** The node's children, in source order. */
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
  // Property order is not always source order: see the test of `do`, and the parts of a template literal.
  return ordered ? children : children.sort((a, b) => a.start - b.start);
}

function isNode(value: unknown): value is Node {
  return typeof value === 'object' && value !== null && (value as Partial<Node>).type !== undefined;
}
