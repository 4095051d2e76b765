/**
 * Generates the C++ side of the native bindings from src/native (see docs/internals/extending.md). The output is
 * committed, so compiling the addon does not need this script.
 */
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type * as ast from '@babel/types';
import type { Parameter } from '../../src/config/parameter.js';
import { parameters } from '../../src/config/parameters.js';
import { CONSTANT_ASSERTIONS, CONSTANT_INCLUDES } from './constants.js';
import { block, CppTypes, pascalCase, snakeCase } from './cpp-types.js';
import {
  alternativesOf,
  type Declaration,
  Declarations,
  fieldOf,
  membersOf,
  nameOf,
  unsupported,
} from './declarations.js';

interface Method {
  readonly name: string;
  /** The method's declaration in the C++ class. */
  readonly declaration: string;
}

const NOTICE = '// Generated from src/native by `npm run bindings`. Do not edit.\n// clang-format off\n';

function parameter(types: CppTypes, name: string, type: ast.TSType): string {
  const cpp = types.translate(type, 'argument');
  const isScalar = /^(bool|double|u?int(\d+_t)?)$/.test(cpp);
  return `${isScalar ? cpp : `const ${cpp}&`} ${snakeCase(name)}`;
}

function method(types: CppTypes, member: ast.TSTypeElement): Method {
  if (member.type !== 'TSMethodSignature') return setter(types, member);
  const name = nameOf(member.key);
  const returned = member.returnType ?? unsupported(member, 'the return type is missing');
  const result = types.translate(returned.typeAnnotation, 'result');
  const list = member.params.map(fieldOf).map((field) => parameter(types, field.name, field.type));
  return { name, declaration: `${result} ${snakeCase(name)}(${list.join(', ')});` };
}

/** A property of type Setter<Value, 'variable'> needs no handwritten C++. */
function setter(types: CppTypes, member: ast.TSTypeElement): Method {
  const { name, type } = fieldOf(member);
  if (type.type !== 'TSTypeReference' || nameOf(type) !== 'Setter')
    unsupported(member, 'expected a method or a Setter');
  const [value, variable] = type.typeArguments!.params;
  return assignment(types, name, value!, nameOf(variable!));
}

function assignment(types: CppTypes, name: string, value: ast.TSType, variable: string): Method {
  const signature = `void ${snakeCase(name)}(${parameter(types, 'value', value)})`;
  return { name, declaration: `${signature} { assign(${variable}, value); }` };
}

function valueType(type: Parameter['type']): ast.TSType {
  if (type === 'bool') return { type: 'TSBooleanKeyword' };
  return type === 'int' ? { type: 'TSNumberKeyword' } : { type: 'TSStringKeyword' };
}

/** The setters of the configuration parameters that name a C++ variable. */
function variableSetters(types: CppTypes): Method[] {
  return parameters.flatMap(({ name, type, variable }) =>
    variable === null ? [] : [assignment(types, name, valueType(type), variable)],
  );
}

/** Defines the class of a binding and returns its method table. */
function defineBinding(types: CppTypes, { name, type }: Declaration, context: string): string {
  const methods = membersOf(type).map((member) => method(types, member));
  if (name === 'ParametersBinding') methods.push(...variableSetters(types));
  types.definitions.add(
    block(
      `struct ${name} : ${context}`,
      methods.map((one) => one.declaration),
      ';',
    ),
  );
  const rows = methods.map((one) => `{"${one.name}", invoke_method<&${name}::${snakeCase(one.name)}>},`);
  return block(`constexpr Method<${context}> k${name}[] =`, rows, ';');
}

function eventsHeader(types: CppTypes, events: Declaration): string {
  const names = alternativesOf(events.type).map((event) => {
    const discriminant = fieldOf(membersOf(event)[0]!);
    return types.defineStruct(`${pascalCase(nameOf(discriminant.type))}Event`, event, 'event');
  });
  return `${NOTICE}#pragma once

#include <cstdint>
#include <optional>
#include <variant>

#include "base/strings/slice.h"
#include "persist/rdb/load_types.h"

namespace kvasir {

${[...types.definitions].join('\n')}
using EventVariant = std::variant<\n  ${names.join(',\n  ')}>;

// A class, so that Hooks can declare it without this header.
struct Event : EventVariant {
  using EventVariant::EventVariant;
};

}  // namespace kvasir
`;
}

function bindingsHeader(types: CppTypes): string {
  return `${NOTICE}#pragma once

#include "context.h"

// Hidden symbols must be defined, so a method without a definition fails at link time.
#pragma GCC visibility push(hidden)
namespace kvasir::js {

${[...types.definitions].join('\n')}
}  // namespace kvasir::js
#pragma GCC visibility pop
`;
}

/** Returns the text of each generated file by its path in the project. */
export function generateBindings(root: string): Map<string, string> {
  const declarations = new Declarations(join(root, 'src/native'));
  const eventTypes = new CppTypes(declarations);
  const events = eventsHeader(eventTypes, declarations.get('NativeEvent'));
  const types = new CppTypes(declarations);
  const tables: string[] = [];
  const serverRows = membersOf(declarations.get('ServerBindings').type)
    .map(fieldOf)
    .map(({ name, type }) => {
      const binding = declarations.get(nameOf(type));
      tables.push(defineBinding(types, binding, 'BindingContext'));
      return `  {"${name}", k${binding.name}, ${binding.tags.has('wakesLoop')}},`;
    });
  const moduleRows = declarations.get('Addon').bases.map((name) => {
    tables.push(defineBinding(types, declarations.get(name), 'ModuleContext'));
    return `  k${name},`;
  });
  const source = `${NOTICE}#include "generated.h"

#include "convert.h"
${CONSTANT_INCLUDES}
#include "state/events.h"

${CONSTANT_ASSERTIONS}

namespace kvasir::js {

${[...new Set([...eventTypes.conversions, ...types.conversions]), ...tables].join('\n')}
${block('std::vector<ServerBinding> server_bindings()', ['return {', ...serverRows, '};'])}
${block('std::vector<MethodTable<ModuleContext>> module_bindings()', ['return {', ...moduleRows, '};'])}
Napi::Value event_to_js(Napi::Env env, const Event& event) { return to_js<EventVariant>(env, event); }

}  // namespace kvasir::js
`;
  return new Map([
    ['native/core/state/events.h', events],
    ['native/addon/bindings/generated.h', bindingsHeader(types)],
    ['native/addon/bindings/generated.cc', source],
  ]);
}

/** Rewrites the generated files that are out of date. @throws Error instead, unless `write` is set. */
export function syncBindings(root: string, write: boolean): void {
  for (const [file, text] of generateBindings(root)) {
    const path = join(root, file);
    if (existsSync(path) && readFileSync(path, 'utf8') === text) continue;
    if (!write)
      throw new Error(`${file} does not match src/native and src/config/parameters: run "npm run bindings".`);
    writeFileSync(path, text);
  }
}
