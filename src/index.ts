/** The embedding API: Kvasir servers inside a Node.js program. See docs/guides/embedding.md. */

export { type CommandReply, ReplyError } from './base/reply-reader.js';
export { type ClusterOptions, createCluster, type EmbeddedCluster } from './embedded/cluster.js';
export { createGroup, type EmbeddedGroup, type GroupOptions } from './embedded/group.js';
export { createServer, EmbeddedServer } from './embedded/server.js';
export type { Faults, NodeChoice } from './embedded/testing/faults.js';
export type { Clock, Snapshot, TestHooks } from './embedded/testing/types.js';
export { type TestServer, useServer } from './embedded/testing/use-server.js';
export type {
  Address,
  CloseOptions,
  Command,
  CommandArgument,
  ListenOptions,
  ReplicaState,
  RestEndpoint,
  ServerConfig,
  ServerOptions,
} from './embedded/types.js';
