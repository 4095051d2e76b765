/**
 * The one place that loads the addon. `node-gyp-build` looks, from the package's root, for `build/Release`
 * (a local build) and then for `prebuilds/<platform>-<arch>`.
 */
import { closeSync, fstatSync, openSync, readSync } from 'node:fs';
import { createRequire } from 'node:module';
import { errorCode } from '../base/errno.js';
import { packageRoot } from '../base/package-root.js';

type Loader = ((dir: string) => unknown) & { resolve(dir: string): string };

/** Why the addon could not be loaded, and what to do about it. */
export class AddonError extends Error {
  override name = 'AddonError';
  readonly code = 'ERR_KVASIR_ADDON';
}

function explain(root: string, found: string | null, cause: unknown): AddonError {
  const reason = cause instanceof Error ? cause.message.trim() : String(cause);
  if (errorCode(cause) === 'ERR_DLOPEN_DISABLED')
    return new AddonError(
      'Kvasir needs its native addon: run Node without --no-addons, and with --allow-addons under the permission model.',
      { cause },
    );
  const machine = `${process.platform}-${process.arch}, Node ${process.versions.node}, N-API ${process.versions.napi}`;
  const text =
    found === null
      ? `Kvasir has no native addon for this machine (${machine}).\nTried: ${root}/build/Release/*.node, ` +
        `${root}/prebuilds/${process.platform}-${process.arch}/*.node`
      : `Kvasir's native addon cannot be loaded on this machine (${machine}).\nTried: ${found}\nReason: ${reason}`;
  return new AddonError(
    `${text}\nCompile it with this command, which takes a C++23 compiler (in a checkout: "npm run build"):\n  node ${JSON.stringify(`${root}/scripts/install.mjs`)}`,
    { cause },
  );
}

/** Begins a 64-bit little-endian ELF file. */
const ELF_MAGIC = '\x7fELF\x02\x01';
const ELF_PROGRAM_HEADER_BYTES = 56;

/** The dynamic linker checks the headers, but a segment beyond the file's end kills the process with SIGBUS. */
function checkComplete(file: string): void {
  const fd = openSync(file, 'r');
  try {
    const { size } = fstatSync(fd);
    const header = Buffer.alloc(64);
    readSync(fd, header);
    if (!header.toString('latin1').startsWith(ELF_MAGIC)) return;
    const segments = Buffer.alloc(header.readUInt16LE(56) * ELF_PROGRAM_HEADER_BYTES); // e_phnum
    readSync(fd, segments, { position: header.readBigUInt64LE(32) }); // e_phoff
    for (let at = 0; at < segments.length; at += ELF_PROGRAM_HEADER_BYTES) {
      const end = segments.readBigUInt64LE(at + 8) + segments.readBigUInt64LE(at + 32); // p_offset + p_filesz
      if (end > size) throw new Error(`the file is truncated after ${size} bytes`);
    }
  } finally {
    closeSync(fd);
  }
}

/** To tell the C library, the loader looks for /etc/alpine-release unless $LIBC is set. The permission model forbids that look. */
function requireLoader(): Loader {
  const needsLibc = process.permission !== undefined && !process.env.LIBC;
  if (needsLibc) {
    const { header } = process.report.getReport() as { header: { glibcVersionRuntime?: string } };
    process.env.LIBC = header.glibcVersionRuntime === undefined ? 'musl' : 'glibc';
  }
  try {
    return createRequire(import.meta.url)('node-gyp-build');
  } finally {
    if (needsLibc) delete process.env.LIBC;
  }
}

/** Bun and Deno load the addon, but lack libuv functions that it calls, and such a call ends the process. */
export const FOREIGN_RUNTIME = ['Bun', 'Deno'].find((name) => name.toLowerCase() in process.versions);

/** @throws AddonError */
export function loadAddon(root = packageRoot): unknown {
  if (process.platform !== 'linux') {
    throw new AddonError(
      'The Kvasir server needs Linux: on macOS or Windows, run it in a container or under WSL 2.',
    );
  }
  if (FOREIGN_RUNTIME !== undefined) {
    throw new AddonError(
      `The Kvasir server needs Node.js: ${FOREIGN_RUNTIME} lacks the libuv functions that it uses. Run this program with ` +
        `node, or start "node_modules/.bin/kvasir server" as a separate process and connect to it from ${FOREIGN_RUNTIME}.`,
    );
  }
  // npm only warns about `engines`.
  if (Number.parseInt(process.versions.node, 10) < 26)
    throw new AddonError(`Kvasir needs Node 26 or later; this is ${process.versions.node}.`);
  if (Object.isFrozen(Error))
    throw new AddonError(
      'Kvasir cannot run with --frozen-intrinsics: Lua needs Error.prepareStackTrace for the positions of errors.',
    );
  const load = requireLoader();
  let found: string | null = null;
  try {
    found = load.resolve(root);
    checkComplete(found);
    return load(root);
  } catch (cause) {
    throw explain(root, found, cause);
  }
}
