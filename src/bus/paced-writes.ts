/**
 * Writes to a socket in pieces. Node counts a write as unsent until all of it has left, so a slow link with a large write would
 * look like a stalled one.
 */
import type { Socket } from 'node:net';
import type { ErrorBoundary } from '../base/error-boundary.js';

const PIECE = 256 * 1024;

interface Backlog {
  pieces: Buffer[];
  /** The first piece that is not written. */
  next: number;
  bytes: number;
}

const backlogs = new WeakMap<Socket, Backlog>();

export function writePaced(socket: Socket, bytes: Buffer, boundary: ErrorBoundary): void {
  const running = backlogs.get(socket);
  if (running === undefined && socket.writableLength + bytes.length <= PIECE) {
    socket.write(bytes);
    return;
  }
  const backlog = running ?? { pieces: [], next: 0, bytes: 0 };
  for (let at = 0; at < bytes.length; at += PIECE) backlog.pieces.push(bytes.subarray(at, at + PIECE));
  backlog.bytes += bytes.length;
  backlogs.set(socket, backlog);
  if (running === undefined) proceed(socket, backlog, boundary);
}

export function unsentBytes(socket: Socket): number {
  return socket.writableLength + (backlogs.get(socket)?.bytes ?? 0);
}

function proceed(socket: Socket, backlog: Backlog, boundary: ErrorBoundary): void {
  while (
    backlog.bytes > 0 &&
    !(socket.writableNeedDrain && socket.writableLength >= PIECE) &&
    socket.writable
  ) {
    const piece = backlog.pieces[backlog.next++]!;
    backlog.bytes -= piece.length;
    socket.write(piece);
  }
  if (2 * backlog.next > backlog.pieces.length) {
    backlog.pieces = backlog.pieces.slice(backlog.next);
    backlog.next = 0;
  }
  const [resume, close] = [() => proceed(socket, backlog, boundary), () => socket.destroy()];
  if (backlog.bytes > 0 && socket.writable)
    socket.once('drain', boundary.wrap('a cluster bus link', close, resume));
  else backlogs.delete(socket);
}
