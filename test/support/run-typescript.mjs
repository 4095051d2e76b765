/**
 * Compiles a TypeScript program in test/ into a temporary folder and runs it. Node 20 cannot run TypeScript
 * directly.
 */
import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join, relative, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { buildSync } from 'esbuild';

const root = resolve(dirname(fileURLToPath(import.meta.url)), '../..');

/**
 * @param {string} program path of the .ts file
 * @param {readonly string[]} args its arguments
 * @param {readonly string[]} nodeOptions
 * @returns its exit code; 2 if it does not compile
 */
export function runTypeScript(program, args, nodeOptions = []) {
  const out = mkdtempSync(join(tmpdir(), 'kvasir-build-'));
  try {
    const config = {
      extends: join(root, 'tsconfig.json'),
      compilerOptions: {
        outDir: out,
        rootDir: root,
        noCheck: true,
        declaration: false,
        sourceMap: false,
        typeRoots: [join(root, 'node_modules/@types')],
      },
      include: [program],
    };
    writeFileSync(join(out, 'tsconfig.json'), JSON.stringify(config));
    writeFileSync(join(out, 'package.json'), '{"type":"module"}');
    symlinkSync(join(root, 'node_modules'), join(out, 'node_modules'));
    // The test helpers locate bin/ relative to their own files.
    symlinkSync(join(root, 'bin'), join(out, 'bin'));
    const tsc = join(root, 'node_modules/typescript/bin/tsc');
    const built = spawnSync(process.execPath, [tsc, '-p', out], { stdio: 'inherit' });
    if (built.status !== 0) return 2;
    const compiled = join(out, relative(root, program).replace(/\.ts$/, '.js'));
    const ran = spawnSync(process.execPath, [...nodeOptions, compiled, ...args], { stdio: 'inherit' });
    return ran.status ?? 2;
  } finally {
    rmSync(out, { recursive: true, force: true });
  }
}

/** Imports a TypeScript module that depends only on Node's own modules. */
export function importTypeScript(path) {
  const { outputFiles } = buildSync({ entryPoints: [path], format: 'esm', write: false });
  return import(`data:text/javascript,${encodeURIComponent(outputFiles[0].text)}`);
}
