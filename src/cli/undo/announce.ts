/** Names a copy before anything is deleted. */
import { setImmediate } from 'node:timers/promises';
import type { Report } from '../cluster/screen.js';
import { isOutputLost } from '../output-errors.js';

/** A tool goes on after its standard output has failed, so the text is then repeated on standard error. */
export async function announce(report: Report, text: string): Promise<void> {
  report.line(text);
  // A stream reports a failed write later.
  await setImmediate();
  if (isOutputLost()) report.screen.err(`${text}\n`);
}
