/** The full-sync part of the replica's state machine (replica-core.ts), over one channel or two. */
import { command } from '../base/request.js';
import { NEW_RDB_CHANNEL, onRdbChannelReply, type RdbChannelStep } from './dual-channel.js';
import { LinkStep } from './replica-step.js';
import type { Channel, LoadOutcome, Position } from './replica-types.js';

export const REPLICATION_ID = /^[^ ]{40}$/;
const MARK_BYTES = 40;
/** Valkey receives the file in a thread, and its tests match log lines with this prefix. */
const BIO_PREFIX = 'Replica bio thread: ';

export class FullSyncStep extends LinkStep {
  protected onFullResync(text: string): void {
    const [, id = '', offset = ''] = text.split(' ');
    if (!REPLICATION_ID.test(id) || !/^-?\d+$/.test(offset)) {
      this.warn('Primary replied with wrong +FULLRESYNC syntax.');
      this.expectRdb(null);
      return;
    }
    this.log(`Full resync from primary: ${id}:${offset}`);
    this.expectRdb({ id, offset: Number(offset) });
  }

  protected expectRdb(start: Position | null): void {
    this.state.start = start;
    this.state.syncBeganAt = this.now;
    this.state.phase = 'transfer';
    this.state.stage = 'header';
    this.state.mode = this.env.mode;
    if (this.state.mode === 'file') this.log('Replica main thread creating Bio thread to save RDB to disk');
    this.readLine();
  }

  protected onPayloadHeader(channel: Channel, text: string): void {
    if (text === '') {
      this.readLine(channel);
      return;
    }
    if (!text.startsWith('$')) {
      this.warn(
        text.startsWith('-')
          ? `PRIMARY aborted replication with an error: ${text.slice(1)}`
          : `Bad protocol from PRIMARY, the first byte is not '$' (we received '${text}'), are you sure the host and ` +
              'port are right?',
      );
      this.logMetadataFailure();
      this.abortSync();
      return;
    }
    if (this.env.primaryNode?.permitFullSync?.() === false) {
      this.log('Postponing the full sync until this replica has left the in-sync set.');
      this.retryLater();
      return;
    }
    const { mode, start } = this.state;
    const marked = /^\$EOF:(.{40,})/s.exec(text);
    const mark = marked === null ? '' : marked[1]!.slice(0, MARK_BYTES);
    const length = marked === null ? Number.parseInt(text.slice(1), 10) || 0 : 0;
    const what = marked === null ? `${length} bytes from primary` : 'streamed RDB from primary with EOF';
    if (mode === 'file') this.log(`${BIO_PREFIX}PRIMARY <-> REPLICA sync: receiving ${what} to disk`);
    else this.log(`PRIMARY <-> REPLICA sync: receiving ${what} to parser`);
    this.state.stage = 'receiving';
    // With the same replication ID, the old data is only stale, so clients may read it.
    const serving = mode === 'aside' && start?.id === this.env.position.id;
    if (mode !== 'file') {
      this.prepareLoad();
      if (mode === 'direct') this.forgetHistory();
      this.log('PRIMARY <-> REPLICA sync: Loading DB in memory');
    }
    this.emit({ type: 'receive', channel, length, mark, mode, serving });
  }

  protected logMetadataFailure(): void {
    if (this.state.mode !== 'file') {
      this.warn('Failed to read sync metadata');
    } else {
      this.warn(`${BIO_PREFIX}Error reading sync metadata`);
      this.logDownloadFailure();
    }
  }

  protected logDownloadFailure(): void {
    this.warn(`${BIO_PREFIX}Error downloading RDB`);
    this.warn('Replica main thread detected RDB download failure in Bio thread');
  }

  protected onWriteError(error: string): void {
    if (!this.receiving || this.state.mode !== 'file') return;
    this.warn(
      `${BIO_PREFIX}Write error or short write writing to the DB dump file needed for PRIMARY <-> REPLICA synchronization: ${error}`,
    );
    this.logDownloadFailure();
    this.abortSync();
  }

  protected onReceived(): void {
    if (!this.receiving) return;
    if (this.state.mode !== 'file') {
      // The loader has all its input, so the replication timeout no longer applies.
      this.state.stage = 'loading';
      return;
    }
    this.log(`${BIO_PREFIX}Done downloading RDB`);
    this.log('Replica main thread detected RDB download completion in Bio thread');
    this.log('Loading the RDB and finalizing primary-replica sync...');
    this.prepareLoad();
    this.state.stage = 'installing';
    this.emit({ type: 'install' });
  }

  protected onInstalled(ok: boolean): void {
    if (!this.receiving) return;
    if (!ok) {
      this.warn('Failed to load RDB');
      this.abortSync();
      return;
    }
    this.forgetHistory();
    this.state.stage = 'loading';
    this.log('PRIMARY <-> REPLICA sync: Loading DB in memory');
    this.emit({ type: 'load' });
  }

  protected prepareLoad(): void {
    this.state.aofStopped = true;
    this.emit({ type: 'prepare-load' });
  }

  protected forgetHistory(): void {
    this.discardCached();
    this.emit({ type: 'forget-history' });
  }

  protected onLoaded(outcome: LoadOutcome): void {
    if (!this.receiving) return;
    const { mode, data } = this.state;
    if (outcome !== 'ok') {
      this.onLoadFailed(outcome);
      return;
    }
    if (mode === 'aside') {
      this.forgetHistory();
      this.log('PRIMARY <-> REPLICA sync: Swapping active DB with loaded DB');
      this.emit({ type: 'swap-in-loaded' });
      this.log('PRIMARY <-> REPLICA sync: Discarding old DB in background');
    }
    if (data === null) {
      this.finishSync();
      return;
    }
    // Closing the RDB channel tells the primary that the load has finished.
    this.emit({ type: 'close-data' });
    this.state.data = { ...data, loaded: true };
    if (data.streaming) this.finishDualChannel();
  }

  protected finishSync(): void {
    const { mode, start } = this.state;
    this.state.syncDuration = Math.round(this.now - this.state.syncBeganAt);
    this.emit({ type: 'adopt', position: start });
    this.goOnline('file');
    // Also after SYNC, because a diskless primary holds the log back until the first ACK.
    this.emit({ type: 'acknowledge' });
    this.log('PRIMARY <-> REPLICA sync: Finished with success');
    this.restartAof(mode === 'file');
  }

  protected onLoadFailed(outcome: LoadOutcome): void {
    const { mode } = this.state;
    this.logLoadFailure(mode === 'file' ? 'disk' : 'socket');
    if (outcome === 'failed' || mode === 'aside') this.discardPartialLoad();
    else if (mode === 'file') this.log('PRIMARY <-> REPLICA sync: Skipping flush, no new data was loaded.');
    else this.log('PRIMARY <-> REPLICA sync: RDB version or signature incompatible, old data preserved');
    this.warn('Failed to load RDB');
    // Keeps disconnect() from discarding the data a second time.
    this.state.stage = 'header';
    this.abortSync();
  }

  protected onTransferFailed(error: string): void {
    const { stage, mode } = this.state;
    if (stage === 'header') {
      this.warn(`I/O error reading bulk count from PRIMARY: ${error}`);
      this.logMetadataFailure();
      this.abortSync();
    } else if (stage === 'receiving' && mode === 'file') {
      this.warn(`${BIO_PREFIX}I/O error trying to sync with PRIMARY: ${error}`);
      this.warn(`${BIO_PREFIX}Error reading sync payload`);
      this.logDownloadFailure();
      this.abortSync();
    }
    // In the other stages, the loader reports the outcome.
  }

  // ------------------------------------------------------------------ over two channels

  protected openRdbChannel(): void {
    this.log('Dual channel replication: PSYNC is not possible, initialize RDB channel.');
    this.state.data = NEW_RDB_CHANNEL;
    this.state.syncBeganAt = this.now;
    this.state.stage = 'header';
    this.emit({ type: 'connect', channel: 'data', primary: this.state.primary! });
  }

  protected onRdbChannelLine(text: string): void {
    const { data } = this.state;
    if (data === null) return;
    if (data.snapshot !== null) this.onPayloadHeader('data', text);
    else this.applyRdbChannelStep(onRdbChannelReply(data, text));
  }

  protected applyRdbChannelStep({ channel, bytes, failure }: RdbChannelStep): void {
    if (this.state.data === null) return;
    if (failure !== null) {
      this.emit({ type: 'log', ...failure });
      this.retryLater();
      return;
    }
    this.state.data = channel;
    if (bytes !== '') this.send(bytes, 'data');
    const { snapshot } = channel;
    if (snapshot === null) {
      this.readLine('data');
      return;
    }
    this.state.start = { id: snapshot.id, offset: snapshot.offset };
    this.state.mode = this.env.mode;
    if (this.state.mode === 'file') this.log('Replica main thread creating Bio thread to save RDB to disk');
    this.readLine('data');
    this.request(['rdb-client-id'], command('REPLCONF', 'set-rdb-client-id', snapshot.client));
  }

  protected onRdbClientIdReply(text: string): void {
    if (text.startsWith('-')) {
      this.log(`Dual channel replication: Primary does not understand REPLCONF identify: ${text}`);
      this.onMainChannelLost();
      return;
    }
    const { id, offset } = this.state.start!;
    const next = String(offset + 1);
    this.log(
      `Dual channel replication: Trying a partial resynchronization using main channel (request ${id}:${next}).`,
    );
    this.emit({ type: 'pause' });
    this.request(['main-channel-psync'], command('PSYNC', id, next));
  }

  protected onMainChannelPsyncReply(text: string): void {
    const data = this.state.data!;
    if (!text.startsWith('+CONTINUE')) {
      this.warn(`Dual channel replication: Aborting dual channel sync. Main channel psync result ${text}`);
      this.onMainChannelLost();
      return;
    }
    this.log(
      'Dual channel replication: PRIMARY <-> REPLICA sync: Primary accepted a Partial Resynchronization' +
        (data.loaded ? '.' : ', RDB load in background.'),
    );
    // The primary has a new ID if it was promoted after the snapshot.
    const id = text.slice('+CONTINUE '.length).trimEnd();
    if (REPLICATION_ID.test(id)) this.state.start = { id, offset: this.state.start!.offset };
    this.state.phase = 'transfer';
    this.state.data = { ...data, streaming: true };
    if (!data.loaded) {
      this.emit({ type: 'buffer' });
      return;
    }
    this.emit({
      type: 'log',
      level: 'debug',
      text: 'Dual channel replication: Psync established after rdb load',
    });
    this.finishDualChannel();
  }

  /**
   * Handles the loss of the main channel. If the RDB has fully arrived, its load continues, because the old
   * data is gone and the primary may be gone too. The sync then ends with a lost link, and the replica tries
   * a partial sync.
   */
  protected onMainChannelLost(): void {
    const { data, stage } = this.state;
    if (data === null || (stage !== 'installing' && stage !== 'loading')) {
      this.abortSync();
      return;
    }
    this.emit({ type: 'close-main' });
    this.state.phase = 'transfer';
    this.state.data = { ...data, streaming: true };
    if (data.loaded) this.finishDualChannel();
  }

  /** Called when the RDB is loaded and the main channel has received +CONTINUE. */
  protected finishDualChannel(): void {
    this.state.data = null;
    this.finishSync();
    this.log('Dual channel replication: Successfully streamed replication data into memory');
  }

  protected onRdbChannelFailed(error: string): void {
    const { data } = this.state;
    // The RDB channel is not needed after the load.
    if (data === null || data.loaded) return;
    if (data.snapshot !== null) {
      this.onTransferFailed(error);
      return;
    }
    this.warn(`Dual channel replication: Error condition on socket for dual channel replication: ${error}`);
    this.retryLater();
  }
}
