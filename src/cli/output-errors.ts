/** Handles errors in writing a command's output. */

/** The error codes for a pipe or socket whose reader has closed, or a terminal that has hung up. */
const READER_GONE = ['EPIPE', 'ECONNRESET', 'EIO'];
const EXIT_SIGPIPE = 141;

let reported = false;

const isReaderGone = ({ code = '' }: NodeJS.ErrnoException): boolean => READER_GONE.includes(code);

function onOutputError(error: NodeJS.ErrnoException): void {
  if (reported || isReaderGone(error)) return;
  reported = true;
  process.stderr.write(`Cannot write to standard output: ${error.message}\n`);
  process.once('exit', (code) => {
    process.exitCode = code || 1;
  });
}

/**
 * Lets the command run to its end, so that `| head` cannot leave a cluster half changed. A closed pipe is not reported.
 * Any other failure, such as a full disk, is reported once and turns exit code 0 into 1.
 */
export function continueAfterOutputError(): void {
  if (process.stdout.listeners('error').includes(onOutputError)) return;
  process.stdout.on('error', onOutputError);
  process.stderr.on('error', () => {});
}

/** For a command whose output may never end. A closed pipe gives the exit code of SIGPIPE. */
export function exitOnOutputError(): void {
  continueAfterOutputError();
  process.stdout.on('error', (error) => process.exit(isReaderGone(error) ? EXIT_SIGPIPE : 1));
}
