/**
 * `kvasir ready` without options. A container's health check runs it every few seconds, as a user who cannot write a code cache. So it is
 * a small bundle without the parser of options.
 */
import { continueAfterOutputError } from '../output-errors.js';
import { DEFAULT_TIMEOUT_MS, DEFAULT_URL, reportReadiness } from '../readiness.js';
import { processTerminal } from '../terminal.js';

continueAfterOutputError();
void reportReadiness(processTerminal, process.argv[3] ?? DEFAULT_URL, DEFAULT_TIMEOUT_MS);
