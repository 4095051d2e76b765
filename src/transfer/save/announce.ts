import { setImmediate } from 'node:timers/promises';
import { ToolError } from '../../client/errors.js';
import type { Report } from '../report.js';

/** Waits until what `write` gives the stream has left the process, which a full pipe delays. False if it was lost. */
async function deliver(stream: NodeJS.WriteStream, write: () => void): Promise<boolean> {
  let isLost = false;
  const onError = (): void => {
    isLost = true;
  };
  stream.on('error', onError);
  write();
  const error = await new Promise((resolve) => stream.write('', resolve));
  // The error event follows the callback.
  await setImmediate();
  stream.off('error', onError);
  return !isLost && !error;
}

/**
 * Returns once a kill can no longer lose the text. If standard output has failed, the text goes to standard error.
 * @throws ToolError if both have failed
 */
export async function announce(report: Report, text: string): Promise<void> {
  if (await deliver(process.stdout, () => report.line(text))) return;
  if (await deliver(process.stderr, () => process.stderr.write(`${text}\n`))) return;
  throw new ToolError('Cannot name the copy, because standard output and standard error have failed.');
}
