/**
 * Bundles a file and its imports into one library with esbuild, and checks types with TypeScript if it is installed. Both come
 * from the user's project: a server needs neither.
 */
import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { dirname, join, parse, resolve } from 'node:path';
import type { BuildFailure } from 'esbuild';
import { packageRoot } from '../../base/package-root.js';
import { ToolError } from '../../client/errors.js';
import { nameAfter, readLuaLibrary } from './lua.js';

/** The language level of functions. Newer APIs are not available to them. */
const LANGUAGE = 'es2023';
const DECLARATIONS = join(packageRoot, 'types/functions.d.ts');

export interface Bundle {
  readonly name: string;
  /** The source for FUNCTION LOAD, as latin1 bytes. */
  readonly source: string;
}

/** @param options.name if null, the name in the file's shebang, or else the file's name. @throws ToolError */
export async function bundle(
  file: string,
  options: { name: string | null; check: boolean },
): Promise<Bundle> {
  const path = resolve(file);
  if (!existsSync(path)) throw new ToolError(`${file}: no such file`);
  const lua = readLuaLibrary(file, options.name);
  if (lua !== null) return lua;
  if (options.check && /\.[cm]?ts$/.test(path)) checkTypes(path);
  const text = await build(path);
  const [, declaredName] = /^#!js .*\bname=(\w+).*\n/.exec(text) ?? [];
  const name = options.name ?? declaredName ?? nameAfter(path);
  const code = text.replace(/^#!.*\n/, '');
  return { name, source: Buffer.from(`#!js name=${name}\n${code}`, 'utf8').toString('latin1') };
}

async function build(path: string): Promise<string> {
  const found = find('esbuild', path);
  if (found === null)
    throw new ToolError('Bundling requires esbuild. Install it with: npm install --save-dev esbuild');
  const esbuild = createRequire(found)(found) as typeof import('esbuild');
  try {
    const { outputFiles } = await esbuild.build({
      entryPoints: [path],
      bundle: true,
      write: false,
      format: 'iife',
      platform: 'neutral',
      mainFields: ['module', 'main'],
      target: LANGUAGE,
      charset: 'utf8',
      legalComments: 'none',
      logLevel: 'silent',
      define: { 'process.env.NODE_ENV': '"production"' },
    });
    return outputFiles[0]!.text;
  } catch (error) {
    const { errors } = error as Partial<BuildFailure>;
    if (errors === undefined) throw error;
    throw new ToolError((await esbuild.formatMessages(errors, { kind: 'error' })).join('').trimEnd());
  }
}

/** Uses the project's tsconfig.json, with the globals of functions instead of those of Node or the browser. */
function checkTypes(path: string): void {
  const found = find('typescript/package.json', path);
  if (found === null) return;
  const dir = mkdtempSync(join(tmpdir(), 'kvasir-types-'));
  try {
    const config = settingsOf(dirname(path));
    // Makes `/// <reference types="kvasir/functions" />`, which editors need, resolve even if the project has not installed
    // Kvasir.
    const reference = join(dir, 'types/kvasir/functions');
    mkdirSync(reference, { recursive: true });
    writeFileSync(join(reference, 'index.d.ts'), `/// <reference path=${JSON.stringify(DECLARATIONS)} />\n`);
    const settings = {
      ...(config === null ? {} : { extends: config }),
      compilerOptions: {
        ...(config === null ? { strict: true } : {}),
        ...{ noEmit: true, composite: false, incremental: false, declaration: false, skipLibCheck: true },
        ...{ target: LANGUAGE, lib: [LANGUAGE], types: [], rootDir: parse(path).root },
        typeRoots: [join(dir, 'types')],
        ...{ module: 'esnext', moduleResolution: 'bundler', allowImportingTsExtensions: true },
      },
      files: [path, DECLARATIONS],
      include: [],
    };
    writeFileSync(join(dir, 'tsconfig.json'), JSON.stringify(settings));
    const tsc = join(dirname(found), 'bin/tsc');
    const { status, stdout } = spawnSync(process.execPath, [tsc, '-p', dir], { encoding: 'utf8' });
    if (status !== 0) throw new ToolError(stdout.trimEnd());
  } finally {
    rmSync(dir, { recursive: true, force: true });
  }
}

/** The nearest tsconfig.json from a folder upwards. */
function settingsOf(folder: string): string | null {
  const file = join(folder, 'tsconfig.json');
  if (existsSync(file)) return file;
  return dirname(folder) === folder ? null : settingsOf(dirname(folder));
}

/** Resolves a module from the project, or else from Kvasir. */
function find(module: string, path: string): string | null {
  for (const from of [path, join(packageRoot, 'package.json')]) {
    try {
      return createRequire(from).resolve(module);
    } catch {
      // Try the next location.
    }
  }
  return null;
}
