/** Translates TypeScript types to C++, and collects the definitions and conversions that they need. */
import type * as ast from '@babel/types';
import {
  alternativesOf,
  type Declaration,
  type Declarations,
  fieldOf,
  membersOf,
  nameOf,
  unsupported,
} from './declarations.js';

/**
 * The direction in which a type passes between JavaScript and C++. An argument goes to C++. A result or an
 * event goes to JavaScript; an event's C++ struct does not own its strings.
 */
export type Usage = 'argument' | 'result' | 'event';

const TYPED_ARRAYS: Readonly<Record<string, string>> = {
  Buffer: 'Napi::Buffer<char>',
  Int16Array: 'Napi::Int16Array',
  Uint8Array: 'Napi::Uint8Array',
};

export const snakeCase = (name: string): string =>
  name
    .replace(/([a-z\d])([A-Z])/g, '$1_$2')
    .replaceAll(/[-.]/g, '_')
    .toLowerCase();

export const pascalCase = (name: string): string =>
  snakeCase(name).replace(/(?:^|_)(.)/g, (_, letter: string) => letter.toUpperCase());

export const block = (head: string, lines: readonly string[], tail: string = ''): string =>
  `${head} {\n${lines.map((line) => `  ${line}\n`).join('')}}${tail}\n`;

const fromJs = (type: string, lines: readonly string[]): string =>
  block(`template <>\n${type} from_js(const Napi::Value& value)`, lines);

const toJs = (type: string, lines: readonly string[]): string =>
  block(`template <>\nNapi::Value to_js(Napi::Env env, const ${type}& value)`, lines);

export class CppTypes {
  /** The generated type definitions and conversion functions, both in dependency order. */
  readonly definitions = new Set<string>();
  readonly conversions = new Set<string>();

  constructor(private readonly declarations: Declarations) {}

  translate(type: ast.TSType, usage: Usage): string {
    switch (type.type) {
      case 'TSVoidKeyword':
        return 'void';
      case 'TSNullKeyword':
        return 'std::monostate';
      case 'TSBooleanKeyword':
        return 'bool';
      case 'TSNumberKeyword':
        return usage === 'result' ? 'Number' : 'int64_t';
      case 'TSStringKeyword':
        return usage === 'event' ? 'Slice' : 'std::string';
      case 'TSTypeOperator':
        return type.operator === 'readonly' ? this.translate(type.typeAnnotation, usage) : unsupported(type);
      case 'TSParenthesizedType':
        return this.translate(type.typeAnnotation, usage);
      case 'TSArrayType':
        return `std::vector<${this.translate(type.elementType, usage)}>`;
      case 'TSTupleType': {
        const elements = type.elementTypes.map((one) =>
          one.type === 'TSNamedTupleMember' ? one.elementType : one,
        );
        return `std::tuple<${elements.map((one) => this.translate(one, usage)).join(', ')}>`;
      }
      case 'TSUnionType': {
        const defined = type.types.filter((one) => one.type !== 'TSUndefinedKeyword');
        const list = defined.map((one) => this.translate(one, usage)).join(', ');
        const value = defined.length > 1 ? `std::variant<${list}>` : list;
        return defined.length < type.types.length ? `std::optional<${value}>` : value;
      }
      case 'TSTypeReference':
        return TYPED_ARRAYS[nameOf(type)] ?? this.#named(this.declarations.get(nameOf(type)), usage);
      default:
        return unsupported(type);
    }
  }

  /** A property whose type is one string literal is a discriminant, and exists only in JavaScript. */
  defineStruct(name: string, type: ast.TSType, usage: Usage): string {
    const members: string[] = [];
    const reads: string[] = [];
    const writes: string[] = [];
    const parameters: string[] = [];
    const properties: string[] = [];
    for (const field of membersOf(type).map(fieldOf)) {
      if (field.type.type === 'TSLiteralType') {
        properties.push(`  "'${field.name}': '${nameOf(field.type)}',"`);
        continue;
      }
      const cpp = this.translate(field.type, usage);
      members.push(`${cpp} ${snakeCase(field.name)};`);
      reads.push(`  get_property<${cpp}>(value, "${field.name}"),`);
      parameters.push(`  "_${snakeCase(field.name)},"`);
      properties.push(`  "'${field.name}': _${snakeCase(field.name)},"`);
      writes.push(`  field_to_js(env, value.${snakeCase(field.name)}),`);
    }
    this.definitions.add(block(`struct ${name}`, members, ';'));
    this.conversions.add(
      usage === 'argument'
        ? fromJs(name, ['return {', ...reads, '};'])
        : toJs(name, [
            'return make_object(env, "("',
            ...parameters,
            '") => ({"',
            ...properties,
            '"})", {',
            ...writes,
            '});',
          ]),
    );
    return name;
  }

  #named(declaration: Declaration, usage: Usage): string {
    const { name, type, tags, bases } = declaration;
    if (alternativesOf(type).every((one) => one.type === 'TSLiteralType'))
      return this.#defineEnum(declaration, usage);
    if (bases.length > 0)
      throw new Error(`${name} crosses the boundary, so it cannot extend another interface.`);
    return (
      tags.get('cpp') ??
      (type.type === 'TSTypeLiteral' ? this.defineStruct(name, type, usage) : this.translate(type, usage))
    );
  }

  #defineEnum({ name, type, tags }: Declaration, usage: Usage): string {
    const cpp = tags.get('cpp') ?? name;
    const values = alternativesOf(type).map(nameOf);
    const constant = (value: string): string => `k${pascalCase(value)}`;
    if (!tags.has('cpp'))
      this.definitions.add(`enum class ${name} : uint8_t { ${values.map(constant).join(', ')} };\n`);
    this.conversions.add(
      usage === 'argument'
        ? fromJs(cpp, [
            'const std::string name = latin1_bytes(value);',
            ...values.map((value) => `if (name == "${value}") return ${cpp}::${constant(value)};`),
            `throw Napi::TypeError::New(value.Env(), "invalid ${name}: " + name);`,
          ])
        : toJs(cpp, [
            'switch (value) {',
            ...values.map((value) => `  case ${cpp}::${constant(value)}: return latin1(env, "${value}");`),
            '}',
            `throw Napi::TypeError::New(env, "invalid ${name}");`,
          ]),
    );
    return cpp;
  }
}
