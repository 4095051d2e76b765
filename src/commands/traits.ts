/** What the core needs to know of a command beyond its flags, with the bits of `Trait` in native/core/state/requests/command.h. */
export const COMMAND_TRAIT = {
  /** It runs the queued commands. */
  runsTransaction: 1 << 0,
  /** The next command may use a slot that is being imported. */
  setsAsking: 1 << 1,
  /** It only shows that the sender is alive, or that the server can serve. */
  checksHealth: 1 << 2,
  /** It runs on this node while its slot is migrating or importing. */
  movesKeys: 1 << 3,
  /** It tells the client library's name. */
  namesLibrary: 1 << 4,
  /** It saves, unless its arguments say otherwise. */
  shutsDown: 1 << 5,
  /** It freezes or reloads the data set, or changes its owner, so it waits for a MIGRATE in flight. */
  needsSettledData: 1 << 6,
  /** What it takes would be lost if nobody read the reply. Blocking writes need no mark. */
  consumesData: 1 << 7,
  /** Its reply shows data, although it is flagged neither `write` nor `readonly`. */
  exposesData: 1 << 8,
  /** The console and /metrics send it, and the command log omits theirs. It must not affect other clients. */
  monitoring: 1 << 9,
  /** For a container: its subcommands do not count as an access to their key. */
  inspectsKey: 1 << 10,
  /** For a container: its subcommands do not end the effect of CLIENT CACHING. */
  keepsCaching: 1 << 11,
  /** Between MULTI and EXEC it runs at once. */
  skipsQueue: 1 << 12,
  /** A RESP2 subscriber may send it. */
  servesSubscriber: 1 << 13,
  /** Its first argument is a channel that the user needs a permission for. */
  publishes: 1 << 14,
  /** All of its arguments are such channels. */
  takesChannels: 1 << 15,
  /** All of its arguments are channel patterns that the user needs a permission for. */
  takesPatterns: 1 << 16,
  /** Its reply depends only on its declared keys, so it waits only for their changes to be committed (key-reads.ts). */
  readsOnlyKeys: 1 << 17,
  /** A replica sends it in its handshake, so a connection beyond `maxclients` may run it. */
  opensReplication: 1 << 18,
  /** It reads the values of its keys if they are strings, so a tier prefetches them (key-reads.ts). */
  loadsStrings: 1 << 19,
  /** It only moves elements between keys, so no database's limit refuses it. */
  movesElements: 1 << 20,
  /** The user needs a permission for the selected database, although it has no key and no category that says so. */
  readsDatabase: 1 << 21,
  /** The user needs a permission for every database, although it lacks the flag `all_dbs`. */
  readsAllDatabases: 1 << 22,
  /** It concerns the whole server, although it lacks the flag `admin`. For a container: its subcommands do. */
  refusedOnDatabasePort: 1 << 23,
  /** A database's port accepts it, although it has the flag `admin`. */
  allowedOnDatabasePort: 1 << 24,
  /** It queries or defines the indexes of its database, so a cluster routes it to the owner of a whole database. */
  usesIndexes: 1 << 25,
} as const;

export type CommandTrait = keyof typeof COMMAND_TRAIT;
