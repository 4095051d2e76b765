/** Passes a log to the loader through one small file, so that loading overlaps the download and the log needs no disk space. */
import { closeSync, openSync, truncateSync, writeSync } from 'node:fs';
import type { Part } from '../../backup/archive/manifest.js';

const select = (db: number): Buffer => Buffer.from(`*2\r\n$6\r\nSELECT\r\n$${`${db}`.length}\r\n${db}\r\n`);

/** Implements `AofSections` on the existing file `path`. `log` has the contents of `parts`, of which the last may be cut short. */
export async function* writeSections(
  parts: readonly Pick<Part, 'boundary'>[],
  log: AsyncIterable<Buffer>,
  path: string,
): AsyncGenerator<void> {
  let index = 0;
  let offset = 0;
  let size = writeAt(path, 0, select(0));
  for await (const bytes of log) {
    const { boundary } = parts[index++]!;
    let cut = 0;
    if (boundary !== undefined && boundary.offset > offset && boundary.offset < offset + bytes.length) {
      cut = boundary.offset - offset;
      truncateSync(path, writeAt(path, size, bytes.subarray(0, cut)));
      yield;
      size = writeAt(path, 0, select(boundary.db));
    }
    size = writeAt(path, size, bytes.subarray(cut));
    offset += bytes.length;
  }
  if (offset === 0) return;
  truncateSync(path, size);
  yield;
}

/** Returns the end of the written bytes. Overwriting reuses the file's cached pages, which costs far less than new ones. */
function writeAt(path: string, position: number, bytes: Buffer): number {
  const fd = openSync(path, 'r+');
  try {
    for (let at = 0; at < bytes.length;) at += writeSync(fd, bytes, at, bytes.length - at, position + at);
  } finally {
    closeSync(fd);
  }
  return position + bytes.length;
}
