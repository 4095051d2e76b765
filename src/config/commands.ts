// CONFIG GET, SET and REWRITE. `args` are the arguments after the subcommand, latin1; the command table has already checked their
// number. RESETSTAT belongs to the statistics.

import { ErrorReply, OK, type Reply, SYNTAX_ERROR } from '../base/reply.js';
import type { Config, SetContext } from './config.js';
import { type RewriteOptions, rewriteConfig } from './rewrite.js';

export function configGet(config: Config, args: readonly string[]): Map<string, string> {
  return config.get(args);
}

export function configSet(config: Config, args: readonly string[], context: SetContext): Reply {
  if (args.length % 2 !== 0) return SYNTAX_ERROR;
  const pairs: [string, string][] = [];
  for (let i = 0; i < args.length; i += 2) pairs.push([args[i]!, args[i + 1]!]);
  const error = config.set(pairs, context);
  return error === null ? OK : new ErrorReply(error);
}

export function configRewrite(config: Config, options: RewriteOptions): Reply {
  if (config.file === null) return new ErrorReply('ERR The server is running without a config file');
  const error = rewriteConfig(config, options);
  if (error !== null) {
    config.log('warning', `CONFIG REWRITE failed: ${error}`);
    return new ErrorReply(`ERR Rewriting config file: ${error}`);
  }
  config.log('notice', 'CONFIG REWRITE executed with success.');
  return OK;
}
