/** Expiry of hash fields. */

import { updateCondition } from './shared-arguments.js';
import {
  block,
  command,
  group,
  integer,
  key,
  keyAt,
  multiple,
  native,
  oneof,
  optional,
  string,
  token,
  unixTime,
} from './spec.js';

export const hashExpiryCommands = group('hash', [
  command('hexpire', {
    summary: 'Schedules the deletion of hash fields some seconds from now.',
    since: '9.0.0',
    complexity: 'O(log N) per field, for N fields with a TTL',
    arity: -6,
    flags: ['write', 'fast'],
    categories: ['hash'],
    replicaNeeds: ['field-expiry'],
    keys: [keyAt(1, ['RW', 'update'])],
    arguments: [
      key('key', { spec: 0 }),
      integer('seconds'),
      updateCondition(),
      block('fields', [integer('numfields'), multiple(string('field'))], { token: 'FIELDS' }),
    ],
    handler: native('hexpire'),
  }),

  command('hexpireat', {
    summary: 'Schedules the deletion of hash fields at a Unix time in seconds.',
    since: '9.0.0',
    complexity: 'O(log N) per field, for N fields with a TTL',
    arity: -6,
    flags: ['write', 'fast'],
    categories: ['hash'],
    replicaNeeds: ['field-expiry'],
    keys: [keyAt(1, ['RW', 'update'])],
    arguments: [
      key('key', { spec: 0 }),
      unixTime('unix-time-seconds'),
      updateCondition({ since: '9.0.0' }),
      block('fields', [integer('numfields'), multiple(string('field'))], { token: 'FIELDS' }),
    ],
    handler: native('hexpireat'),
  }),

  command('hexpiretime', {
    summary: 'Tells when hash fields expire, in Unix seconds: -1 without a TTL, -2 if missing.',
    since: '9.0.0',
    complexity: 'O(1) per field',
    arity: -5,
    flags: ['readonly', 'fast'],
    categories: ['hash'],
    keys: [keyAt(1, ['RO', 'access'])],
    arguments: [
      key('key', { spec: 0 }),
      block('fields', [integer('numfields'), multiple(string('field'))], { token: 'FIELDS' }),
    ],
    handler: native('hexpiretime'),
  }),

  command('hgetex', {
    summary: 'Reads hash fields and changes or cancels their TTLs in the same step.',
    since: '9.0.0',
    complexity: 'O(log N) per field, for N fields with a TTL',
    arity: -5,
    flags: ['write', 'fast'],
    categories: ['hash'],
    replicaNeeds: ['field-expiry'],
    keys: [keyAt(1, ['RW', 'access', 'update'])],
    arguments: [
      key('key', { spec: 0 }),
      optional(
        oneof('expiration', [
          integer('seconds', { token: 'EX' }),
          integer('milliseconds', { token: 'PX' }),
          unixTime('unix-time-seconds', { token: 'EXAT' }),
          unixTime('unix-time-milliseconds', { token: 'PXAT' }),
          token('PERSIST'),
        ]),
      ),
      block('fields', [integer('numfields'), multiple(string('field'))], { token: 'FIELDS' }),
    ],
    handler: native('hgetex'),
  }),

  command('hpersist', {
    summary: 'Cancels the TTLs of hash fields.',
    since: '9.0.0',
    complexity: 'O(log N) per field, for N fields with a TTL',
    arity: -5,
    flags: ['write', 'fast'],
    categories: ['hash'],
    replicaNeeds: ['field-expiry'],
    keys: [keyAt(1, ['RW', 'update'])],
    arguments: [
      key('key', { spec: 0 }),
      block('fields', [integer('numfields'), multiple(string('field'))], { token: 'FIELDS' }),
    ],
    handler: native('hpersist'),
  }),

  command('hpexpire', {
    summary: 'Schedules the deletion of hash fields some milliseconds from now.',
    since: '9.0.0',
    complexity: 'O(log N) per field, for N fields with a TTL',
    arity: -6,
    flags: ['write', 'fast'],
    categories: ['hash'],
    replicaNeeds: ['field-expiry'],
    keys: [keyAt(1, ['RW', 'update'])],
    arguments: [
      key('key', { spec: 0 }),
      integer('milliseconds'),
      updateCondition({ since: '9.0.0' }),
      block('fields', [integer('numfields'), multiple(string('field'))], { token: 'FIELDS' }),
    ],
    handler: native('hpexpire'),
  }),

  command('hpexpireat', {
    summary: 'Schedules the deletion of hash fields at a Unix time in milliseconds.',
    since: '9.0.0',
    complexity: 'O(log N) per field, for N fields with a TTL',
    arity: -6,
    flags: ['write', 'fast'],
    categories: ['hash'],
    replicaNeeds: ['field-expiry'],
    keys: [keyAt(1, ['RW', 'update'])],
    arguments: [
      key('key', { spec: 0 }),
      unixTime('unix-time-milliseconds'),
      updateCondition({ since: '9.0.0' }),
      block('fields', [integer('numfields'), multiple(string('field'))], { token: 'FIELDS' }),
    ],
    handler: native('hpexpireat'),
  }),

  command('hpexpiretime', {
    summary: 'Tells when hash fields expire, in Unix milliseconds: -1 without a TTL, -2 if missing.',
    since: '9.0.0',
    complexity: 'O(1) per field',
    arity: -5,
    flags: ['readonly', 'fast'],
    categories: ['hash'],
    keys: [keyAt(1, ['RO', 'access'])],
    arguments: [
      key('key', { spec: 0 }),
      block('fields', [integer('numfields'), multiple(string('field'))], { token: 'FIELDS' }),
    ],
    handler: native('hpexpiretime'),
  }),

  command('hpttl', {
    summary: 'Tells how many milliseconds hash fields have left: -1 without a TTL, -2 if missing.',
    since: '9.0.0',
    complexity: 'O(1) per field',
    arity: -5,
    flags: ['readonly', 'fast'],
    categories: ['hash'],
    keys: [keyAt(1, ['RO', 'access'])],
    arguments: [
      key('key', { spec: 0 }),
      block('fields', [integer('numfields'), multiple(string('field'))], { token: 'FIELDS' }),
    ],
    handler: native('hpttl'),
  }),

  command('hsetex', {
    summary: 'Writes hash fields together with a TTL, optionally only if all or none of them exist.',
    since: '9.0.0',
    complexity: 'O(log N) per field, for N fields with a TTL',
    arity: -6,
    flags: ['write', 'denyoom', 'fast'],
    categories: ['hash'],
    replicaNeeds: ['field-expiry'],
    keys: [keyAt(1, ['RW', 'insert'])],
    arguments: [
      key('key', { spec: 0 }),
      optional(oneof('key-condition', [token('NX'), token('XX')])),
      optional(oneof('fields-condition', [token('FNX'), token('FXX')])),
      optional(
        oneof('expiration', [
          integer('seconds', { token: 'EX' }),
          integer('milliseconds', { token: 'PX' }),
          unixTime('unix-time-seconds', { token: 'EXAT' }),
          unixTime('unix-time-milliseconds', { token: 'PXAT' }),
          token('KEEPTTL'),
        ]),
      ),
      block('fields', [integer('numfields'), multiple(block('data', [string('field'), string('value')]))], {
        token: 'FIELDS',
      }),
    ],
    handler: native('hsetex'),
  }),

  command('httl', {
    summary: 'Tells how many seconds hash fields have left: -1 without a TTL, -2 if missing.',
    since: '9.0.0',
    complexity: 'O(1) per field',
    arity: -5,
    flags: ['readonly', 'fast'],
    categories: ['hash'],
    keys: [keyAt(1, ['RO', 'access'])],
    arguments: [
      key('key', { spec: 0 }),
      block('fields', [integer('numfields'), multiple(string('field'))], { token: 'FIELDS' }),
    ],
    handler: native('httl'),
  }),
]);
