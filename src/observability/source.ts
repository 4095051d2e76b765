/** The server state that INFO and the reports read. ServerContext extends it. */
import type { InfoField } from '../base/info-field.js';
import type { Cluster } from '../cluster/cluster.js';
import type { Config } from '../config/config.js';
import type { Group } from '../group/group.js';
import type { NativeServer } from '../native/addon.js';
import type { AppendOnlyFile } from '../persistence/aof.js';
import type { Rdb } from '../persistence/rdb.js';
import type { Replication } from '../replication/replication.js';
import type { Programs } from '../scripting/programs.js';

export interface ObservedServer {
  readonly config: Config;
  readonly native: NativeServer;
  readonly aof: Pick<AppendOnlyFile, 'stats'>;
  readonly rdb: Pick<Rdb, 'stats'>;
  readonly journal?: { infoFields(): InfoField[] };
  /** 40 hexadecimal digits, new at every start. */
  readonly runId: string;
  readonly replication: Pick<Replication, 'infoFields' | 'primarySide' | 'replicaSide'>;
  readonly programs: Pick<Programs, 'scripts' | 'functions' | 'retained'>;
  readonly cluster: Pick<
    Cluster,
    'topology' | 'busInfo' | 'databasesInfo' | 'linkCount' | 'linkMemory' | 'migrations'
  > | null;
  readonly group?: Pick<Group, 'infoFields'> | null;
  readonly users?: { readonly isInUse: boolean; infoFields(): InfoField[] };
  readonly backup?: { infoFields(): InfoField[] };
  readonly uptimeMs: number;
  /** The bound TCP port; 0: none. */
  readonly port: number;
  readonly tls: { readonly certificates: TlsCertificates };
  /** Absolute path of the program, latin1 bytes; empty for a server inside of another program. */
  readonly executable: string;
  /** The process supervisor. */
  readonly supervised: 'no' | 'upstart' | 'systemd';
  /** The longest that the current shutdown will still wait for replicas; null if none is in progress. */
  readonly shutdownRemainingMs: number | null;
}

/** A certificate's fields in INFO. */
export interface CertificateFacts {
  serial: string;
  /** Milliseconds since 1970. */
  expires: number;
}

export interface TlsCertificates {
  server: CertificateFacts | null;
  server_alt: CertificateFacts | null;
  client: CertificateFacts | null;
  /** The CA certificate that expires first. */
  ca: CertificateFacts | null;
}
