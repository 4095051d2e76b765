/** Reads the type declarations of src/native. */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { parse } from '@babel/parser';
import type * as ast from '@babel/types';

export interface Declaration {
  readonly name: string;
  /** For an interface, its body as an object type. */
  readonly type: ast.TSType;
  readonly bases: readonly string[];
  /** The `@tag value` pairs of its comment. */
  readonly tags: ReadonlyMap<string, string>;
}

/** A property or a parameter. */
export interface Field {
  readonly name: string;
  readonly type: ast.TSType;
}

export function unsupported(
  node: ast.Node,
  reason: string = `${node.type} cannot cross the boundary`,
): never {
  throw new Error(`${node.loc?.filename}:${node.loc?.start.line}: ${reason}`);
}

/** The text of an identifier, a string literal or a type reference. */
export function nameOf(node: ast.Node): string {
  if (node.type === 'Identifier') return node.name;
  if (node.type === 'StringLiteral') return node.value;
  if (node.type === 'TSLiteralType') return nameOf(node.literal);
  if (node.type === 'TSTypeReference') return nameOf(node.typeName);
  return unsupported(node, 'expected a name');
}

export function membersOf(type: ast.TSType): ast.TSTypeElement[] {
  return type.type === 'TSTypeLiteral' ? type.members : unsupported(type, 'expected an object type');
}

/** `name?: T` becomes `T | undefined`. */
export function fieldOf(node: ast.Node): Field {
  if (node.type !== 'TSPropertySignature' && node.type !== 'Identifier') unsupported(node);
  if (node.typeAnnotation?.type !== 'TSTypeAnnotation') unsupported(node, 'the type is missing');
  const name = nameOf(node.type === 'Identifier' ? node : node.key);
  const type = node.typeAnnotation.typeAnnotation;
  if (!node.optional) return { name, type };
  return {
    name,
    type: { type: 'TSUnionType', types: [...alternativesOf(type), { type: 'TSUndefinedKeyword' }] },
  };
}

export function alternativesOf(type: ast.TSType): ast.TSType[] {
  return type.type === 'TSUnionType' ? type.types : [type];
}

export class Declarations {
  readonly #byName = new Map<string, Declaration>();

  constructor(directory: string) {
    for (const file of readdirSync(directory).filter((name) => name.endsWith('.ts'))) {
      const sourceFilename = join(directory, file);
      const source = readFileSync(sourceFilename, 'utf8');
      const { program } = parse(source, { sourceType: 'module', plugins: ['typescript'], sourceFilename });
      for (const statement of program.body) this.#add(statement);
    }
  }

  get(name: string): Declaration {
    const declaration = this.#byName.get(name);
    if (declaration === undefined) throw new Error(`The type ${name} is not declared in src/native.`);
    return declaration;
  }

  #add(statement: ast.Statement): void {
    const node = statement.type === 'ExportNamedDeclaration' ? statement.declaration : statement;
    if (node?.type !== 'TSTypeAliasDeclaration' && node?.type !== 'TSInterfaceDeclaration') return;
    const { name } = node.id;
    if (this.#byName.has(name)) unsupported(node, `${name} is declared twice`);
    const comment = statement.leadingComments?.at(-1)?.value ?? '';
    const isAlias = node.type === 'TSTypeAliasDeclaration';
    this.#byName.set(name, {
      name,
      type: isAlias ? node.typeAnnotation : { type: 'TSTypeLiteral', members: node.body.body },
      bases: isAlias ? [] : (node.extends ?? []).map((base) => nameOf(base.expression)),
      tags: new Map([...comment.matchAll(/@(\w+) ?(\S*)/g)].map(([, tag, value]) => [tag!, value!])),
    });
  }
}
