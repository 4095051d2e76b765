/** Turns the options of `kvasir cli` into the settings of a session. */

import { fromUtf8 } from '../../base/bytes.js';
import { ToolError } from '../../client/errors.js';
import { splitWords } from '../../config/quoting.js';
import { endpointOf, type ServerOptions } from '../access.js';
import type { OutputStyle } from './format.js';
import type { SessionSettings } from './session.js';

export interface ShellOptions extends ServerOptions {
  /** Seconds, as are `interval` and `pipeTimeout`. */
  readonly timeout: number;
  readonly followRedirects?: boolean;
  readonly ipv4?: boolean;
  readonly ipv6?: boolean;
  readonly resp2?: boolean;
  readonly resp3?: boolean;
  readonly raw?: boolean;
  readonly csv?: boolean;
  readonly json?: boolean;
  readonly quotedJson?: boolean;
  readonly separator: string;
  readonly terminator: string;
  readonly showPushes?: string;
  readonly exitOnError?: boolean;
  readonly repeat?: number;
  readonly interval?: number;
  readonly stdin?: boolean;
  readonly stdinTag?: string;
  readonly quotedInput?: boolean;
  readonly eval?: string;
  readonly scan?: boolean;
  readonly delete?: boolean;
  readonly yes?: boolean;
  readonly dryRun?: boolean;
  readonly pattern?: string;
  readonly quotedPattern?: string;
  readonly count?: number;
  readonly bigkeys?: boolean;
  readonly memkeys?: boolean;
  readonly memkeysSamples?: number;
  readonly hotkeys?: boolean;
  readonly hotkeysCount?: number;
  readonly stat?: boolean;
  readonly latency?: boolean;
  readonly latencyHistory?: boolean;
  readonly pipe?: boolean;
  readonly pipeTimeout?: number;
  readonly rdb?: string;
  readonly functionsRdb?: string;
  readonly cluster?: string;
  readonly authWarning: boolean;
}

export function sessionSettings(options: ShellOptions): SessionSettings {
  const { showPushes } = options;
  return {
    ...endpointOf({ ...options, timeout: options.timeout * 1000 }),
    database: options.db,
    protocol: protocolOf(options),
    followRedirects: options.followRedirects ?? false,
    showPushes: showPushes === undefined ? process.stdout.isTTY : showPushes.startsWith('y'),
  };
}

function protocolOf({ resp2, resp3, protocol, json, quotedJson }: ShellOptions): number {
  if (resp2 || resp3) return resp2 ? 2 : 3;
  return protocol ?? (json || quotedJson ? 3 : 2);
}

/** In latin1. @throws ToolError */
export function keyPattern({ pattern = '*', quotedPattern }: ShellOptions): string {
  return quotedPattern === undefined ? fromUtf8(pattern) : unquote(fromUtf8(quotedPattern));
}

/** @throws ToolError */
export function unquote(word: string): string {
  const parts = splitWords(word);
  if (parts?.length !== 1) throw new ToolError('Invalid quoted string');
  return parts[0]!;
}

export function outputStyle(options: ShellOptions): OutputStyle {
  let format: OutputStyle['format'] = (options.raw ?? !process.stdout.isTTY) ? 'raw' : 'terminal';
  if (options.csv) format = 'csv';
  if (options.json) format = 'json';
  if (options.quotedJson) format = 'quoted-json';
  return { format, separator: fromUtf8(options.separator), terminator: fromUtf8(options.terminator) };
}
