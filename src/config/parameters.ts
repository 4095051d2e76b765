// The table of parameters, with one file for each subject in parameters/. The ranges, defaults and traits of Valkey's
// parameters are facts from its config.c and server.h.

import { aof } from './parameters/aof.js';
import { backup } from './parameters/backup.js';
import { cluster } from './parameters/cluster.js';
import { dataTypes } from './parameters/data-types.js';
import { group } from './parameters/group.js';
import { http } from './parameters/http.js';
import { memory } from './parameters/memory.js';
import { monitoring } from './parameters/monitoring.js';
import { networking } from './parameters/networking.js';
import { replication } from './parameters/replication.js';
import { scripting } from './parameters/scripting.js';
import { security } from './parameters/security.js';
import { server } from './parameters/server.js';
import { snapshots } from './parameters/snapshots.js';
import { testing } from './parameters/testing.js';
import { tier } from './parameters/tier.js';
import { tls } from './parameters/tls.js';
import { withoutEffect } from './parameters/without-effect.js';

/** The headings and the order of docs/reference/configuration.md. */
export const PARAMETER_SECTIONS = {
  Networking: networking,
  HTTP: http,
  Security: security,
  TLS: tls,
  Server: server,
  Scripting: scripting,
  Snapshots: snapshots,
  'Append-only file': aof,
  Backup: backup,
  Replication: replication,
  Group: group,
  Cluster: cluster,
  Memory: memory,
  Tier: tier,
  'Data types': dataTypes,
  'Logging and monitoring': monitoring,
  'For tests': testing,
} as const;

type Entry = ((typeof PARAMETER_SECTIONS)[keyof typeof PARAMETER_SECTIONS] | typeof withoutEffect)[number];

export const parameters: readonly Entry[] = [...Object.values(PARAMETER_SECTIONS).flat(), ...withoutEffect];

type NamesOf<T extends Entry['type']> = Extract<Entry, { type: T }>['name'];

export type ParameterEntry = Entry;
export type ParameterName = Entry['name'];
export type BoolName = NamesOf<'bool'>;
export type IntName = NamesOf<'int'>;
export type TextName = NamesOf<'text'>;
export type ChoiceName = NamesOf<'choice'>;
export type FlagSetName = NamesOf<'flags'>;
export type SpecialName = NamesOf<'special'>;
export type ChoiceValue<N extends ChoiceName> = Extract<Entry, { type: 'choice'; name: N }>['default'];
export type FlagName<N extends FlagSetName> = Extract<Entry, { type: 'flags'; name: N }>['values'][number];
export type SpecialValue<N extends SpecialName> = Extract<Entry, { type: 'special'; name: N }>['default'];
