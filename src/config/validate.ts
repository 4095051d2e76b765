// Validity of single values beyond their type. Null: valid.

import { isIPv4, isIPv6 } from 'node:net';
import { cString, trimBytes } from '../base/bytes.js';
import type { ValidationContext, Verdict } from './parameter.js';

const MAX_IP_LENGTH = 45;
const MAX_HOST_LENGTH = 255;
const MAX_HASH_SEED_LENGTH = 256;
const DECIMAL = /^(\d+(\.\d*)?|\.\d+)(e[-+]?\d+)?$/i;

export function mptcpAvailable(enabled: boolean): Verdict {
  return enabled && process.platform !== 'linux' ? 'MPTCP is not supported on this platform' : null;
}

/** A file that lives in `dir`: a name, no path. */
export function fileName(parameter: string, kind: 'filename' | 'dirname'): (value: string) => Verdict {
  return (value) => {
    if (value === '') return `${parameter} can't be empty`;
    return /[/\\]/.test(value) ? `${parameter} can't be a path, just a ${kind}` : null;
  };
}

export function fraction(value: string): Verdict {
  return DECIMAL.test(value) && Number(value) > 0 && Number(value) < 1
    ? null
    : 'argument must be a number above 0 and below 1';
}

export function nonNegativeNumber(value: string): Verdict {
  return DECIMAL.test(value) && Number.isFinite(Number(value))
    ? null
    : 'argument must be a number of at least 0';
}

/** The limits on digits keep each time below 2^63 ms. */
const COMPACTION_RULE =
  /^(min|max|sum|avg|count(nan|all)?|first|last|range|(std|var)\.[ps]|twa):(?!0+\D)(\d{1,11}[mshd])(:\d{1,11}[mshd]){1,2}$/i;

export function compactionPolicy(value: string): Verdict {
  return value.split(';').every((rule) => rule === '' || COMPACTION_RULE.test(rule))
    ? null
    : 'argument must be rules such as avg:1M:30d, separated by semicolons';
}

export function clusterConfigFile(value: string): Verdict {
  return value === '' ? "cluster-config-file can't be empty" : null;
}

export function backupDestination(value: string): Verdict {
  if (!/^(\w+:\/|s3:)/i.test(value)) return null;
  if (/[@?]/.test(value))
    return 'the URL of a backup takes no credentials or options; set AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_ENDPOINT_URL';
  return /^s3:\/\/[\w.-]+(\/.*)?$/.test(value) ? null : 'a backup is in a directory or in s3://bucket/prefix';
}

export function versionNumber(value: string): Verdict {
  return /^\d{1,3}(\.\d{1,3}){2}$/.test(value) ? null : 'a version has three numbers, such as 8.4.0';
}

export function groupName(value: string): Verdict {
  return /^[\w.:-]{0,128}$/.test(value)
    ? null
    : 'a group name has up to 128 letters, digits and characters of . : _ -';
}

export function shutdownFlags(flags: readonly string[]): Verdict {
  return flags.includes('save') && flags.includes('nosave')
    ? "shutdown options SAVE and NOSAVE can't be used simultaneously"
    : null;
}

/** Whether the value is safe in nodes.conf, which has no quoting. */
function fitsNodesConf(value: string): boolean {
  for (const c of value) {
    if (c <= ',' || c === '\x7f' || ';<=>?@[]^{|}~\\'.includes(c)) return false;
  }
  return true;
}

export function announcedNodename(value: string): Verdict {
  return fitsNodesConf(value) ? null : 'Announced human node name contained invalid character';
}

export function announcedIp(value: string): Verdict {
  if (value.length > MAX_IP_LENGTH) return 'cluster-announce-ip is too long';
  if (!fitsNodesConf(value)) return 'cluster-announce-ip contains invalid character';
  return value.includes(':') && !isIPv6(value)
    ? 'cluster-announce-ip is not a valid IP address or hostname'
    : null;
}

export function announcedHostname(value: string): Verdict {
  const name = cString(value);
  if (name.length > MAX_HOST_LENGTH) return `Hostnames must be less than ${MAX_HOST_LENGTH + 1} characters`;
  return /^[A-Za-z0-9.-]*$/.test(name)
    ? null
    : 'Hostnames may only contain alphanumeric characters, hyphens or dots';
}

export function ipv4OrEmpty(value: string): Verdict {
  const address = cString(value);
  return address === '' || isIPv4(address) ? null : 'Invalid IPv4 address';
}

export function ipv6OrEmpty(value: string): Verdict {
  const address = cString(value);
  // Node also accepts a zone ID (fe80::1%eth0), which is meaningless to other hosts.
  return address === '' || (isIPv6(address) && !address.includes('%')) ? null : 'Invalid IPv6 address';
}

export function hashSeed(value: string): Verdict {
  return value.length > MAX_HASH_SEED_LENGTH
    ? `hash-seed must be less than or equal to ${MAX_HASH_SEED_LENGTH} characters`
    : null;
}

/**
 * Fills in a proc-title-template: {variable}, and {{ for a brace. Null: unclosed or unknown variable.
 * Spaces at both ends are trimmed.
 */
export function expandTitle(template: string, variables: Readonly<Record<string, string>>): string | null {
  let out = '';
  for (let at = 0; at < template.length;) {
    const open = template.indexOf('{', at);
    if (open < 0) {
      out += template.slice(at);
      break;
    }
    out += template.slice(at, open);
    if (template[open + 1] === '{') {
      out += '{';
      at = open + 2;
      continue;
    }
    const close = template.indexOf('}', open + 1);
    if (close < 0) return null;
    const name = template.slice(open + 1, close);
    if (!Object.hasOwn(variables, name)) return null;
    out += variables[name]!;
    at = close + 1;
  }
  return trimBytes(out, ' ');
}

export function titleTemplate(value: string, environment: ValidationContext): Verdict {
  const title = expandTitle(cString(value), environment.titleVariables(''));
  return title === null || title === '' ? 'template format is invalid or contains unknown variables' : null;
}
