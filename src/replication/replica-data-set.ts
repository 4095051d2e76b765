/**
 * A whole data set on its way from the primary: how it is announced, what becomes of it, and how the stream behind it is
 * joined. Part of the state machine of a replica's link (replica-core.ts).
 */
import { command } from './command.js';
import { answeredOnDataChannel, type DataAnswer, NEW_CHANNEL } from './dual-channel.js';
import type { Channel, LoadOutcome, Place } from './replica-link.js';
import { LinkStep } from './replica-step.js';

/** 40 characters; of an id. */
export const ID = /^[^ ]{40}$/;
const MARK_BYTES = 40;
/** What Valkey has a thread do. */
const BIO = 'Replica bio thread: ';

export class DataSetStep extends LinkStep {
  protected fullSync(text: string): void {
    const [, id = '', offset = ''] = text.split(' ');
    if (!ID.test(id) || !/^-?\d+$/.test(offset)) {
      this.warn('Primary replied with wrong +FULLRESYNC syntax.');
      this.expectDataSet(null);
      return;
    }
    this.log(`Full resync from primary: ${id}:${offset}`);
    this.expectDataSet({ id, offset: Number(offset) });
  }

  protected expectDataSet(start: Place | null): void {
    this.state.start = start;
    this.state.phase = 'transfer';
    this.state.stage = 'header';
    this.state.mode = this.world.mode;
    if (this.state.mode === 'file') this.log('Replica main thread creating Bio thread to save RDB to disk');
    this.listen();
  }

  protected header(channel: Channel, text: string): void {
    if (text === '') {
      this.listen(channel);
      return;
    }
    if (!text.startsWith('$')) {
      this.warn(
        text.startsWith('-')
          ? `PRIMARY aborted replication with an error: ${text.slice(1)}`
          : `Bad protocol from PRIMARY, the first byte is not '$' (we received '${text}'), are you sure the host and ` +
              'port are right?',
      );
      this.noMetadata();
      this.giveUp();
      return;
    }
    const { mode, start } = this.state;
    const marked = /^\$EOF:(.{40,})/s.exec(text);
    const mark = marked === null ? '' : marked[1]!.slice(0, MARK_BYTES);
    const length = marked === null ? Number.parseInt(text.slice(1), 10) || 0 : 0;
    const what = marked === null ? `${length} bytes from primary` : 'streamed RDB from primary with EOF';
    if (mode === 'file') this.log(`${BIO}PRIMARY <-> REPLICA sync: receiving ${what} to disk`);
    else this.log(`PRIMARY <-> REPLICA sync: receiving ${what} to parser`);
    this.state.stage = 'receiving';
    // Of the same history: what clients read meanwhile is merely old.
    const serving = mode === 'aside' && start?.id === this.world.place.id;
    if (mode !== 'file') {
      this.prepareLoad();
      if (mode === 'direct') this.forgetHistory();
      this.log('PRIMARY <-> REPLICA sync: Loading DB in memory');
    }
    this.do({ type: 'receive', channel, length, mark, mode, serving });
  }

  protected noMetadata(): void {
    if (this.state.mode !== 'file') {
      this.warn('Failed to read sync metadata');
    } else {
      this.warn(`${BIO}Error reading sync metadata`);
      this.notDownloaded();
    }
  }

  protected notDownloaded(): void {
    this.warn(`${BIO}Error downloading RDB`);
    this.warn('Replica main thread detected RDB download failure in Bio thread');
  }

  protected unwritable(error: string): void {
    if (!this.receiving || this.state.mode !== 'file') return;
    this.warn(
      `${BIO}Write error or short write writing to the DB dump file needed for PRIMARY <-> REPLICA synchronization: ${error}`,
    );
    this.notDownloaded();
    this.giveUp();
  }

  protected received(): void {
    if (!this.receiving) return;
    if (this.state.mode !== 'file') {
      // The loader has all its input, so the primary's silence is no timeout any more.
      this.state.stage = 'loading';
      return;
    }
    this.log(`${BIO}Done downloading RDB`);
    this.log('Replica main thread detected RDB download completion in Bio thread');
    this.log('Loading the RDB and finalizing primary-replica sync...');
    this.prepareLoad();
    this.state.stage = 'installing';
    this.do({ type: 'install' });
  }

  protected installed(ok: boolean): void {
    if (!this.receiving) return;
    if (!ok) {
      this.warn('Failed to load RDB');
      this.giveUp();
      return;
    }
    this.forgetHistory();
    this.state.stage = 'loading';
    this.log('PRIMARY <-> REPLICA sync: Loading DB in memory');
    this.do({ type: 'load' });
  }

  protected prepareLoad(): void {
    this.state.aofStopped = true;
    this.do({ type: 'prepare-load' });
  }

  protected forgetHistory(): void {
    this.discardCached();
    this.do({ type: 'forget-history' });
  }

  protected loaded(outcome: LoadOutcome): void {
    if (!this.receiving) return;
    const { mode, data } = this.state;
    if (outcome !== 'ok') {
      this.notLoaded(outcome);
      return;
    }
    if (mode === 'aside') {
      this.forgetHistory();
      this.log('PRIMARY <-> REPLICA sync: Swapping active DB with loaded DB');
      this.do({ type: 'take-aside' });
      this.log('PRIMARY <-> REPLICA sync: Discarding old DB in background');
    }
    if (data === null) {
      this.complete('file');
      return;
    }
    // By this the primary knows that the data set has been loaded.
    this.do({ type: 'close-data' });
    this.state.data = { ...data, loaded: true };
    if (data.streaming) this.join();
  }

  protected complete(db: number | 'file'): void {
    const { mode, start } = this.state;
    this.do({ type: 'adopt', place: start });
    this.online(db);
    if (start !== null) this.do({ type: 'acknowledge' });
    this.log('PRIMARY <-> REPLICA sync: Finished with success');
    this.restartAof(mode === 'file');
  }

  protected notLoaded(outcome: LoadOutcome): void {
    const { mode } = this.state;
    this.loadFailed(mode === 'file' ? 'disk' : 'socket');
    if (outcome === 'failed' || mode === 'aside') this.dropHalf();
    else if (mode === 'file') this.log('PRIMARY <-> REPLICA sync: Skipping flush, no new data was loaded.');
    else this.log('PRIMARY <-> REPLICA sync: RDB version or signature incompatible, old data preserved');
    this.warn('Failed to load RDB');
    // Nothing is half loaded any more.
    this.state.stage = 'header';
    this.giveUp();
  }

  protected transferFailed(error: string): void {
    const { stage, mode } = this.state;
    if (stage === 'header') {
      this.warn(`I/O error reading bulk count from PRIMARY: ${error}`);
      this.noMetadata();
      this.giveUp();
    } else if (stage === 'receiving' && mode === 'file') {
      this.warn(`${BIO}I/O error trying to sync with PRIMARY: ${error}`);
      this.warn(`${BIO}Error reading sync payload`);
      this.notDownloaded();
      this.giveUp();
    }
    // Otherwise the loader will say what it makes of it.
  }

  // ------------------------------------------------------------------ over two channels

  protected openDataChannel(): void {
    this.log('Dual channel replication: PSYNC is not possible, initialize RDB channel.');
    this.state.data = NEW_CHANNEL;
    this.state.stage = 'header';
    this.do({ type: 'connect', channel: 'data', primary: this.state.primary! });
  }

  protected dataLine(text: string): void {
    const { data } = this.state;
    if (data === null) return;
    if (data.snapshot !== null) this.header('data', text);
    else this.answered(answeredOnDataChannel(data, text));
  }

  protected answered({ channel, bytes, failure }: DataAnswer): void {
    if (this.state.data === null) return;
    if (failure !== null) {
      this.do({ type: 'log', ...failure });
      this.retryLater();
      return;
    }
    this.state.data = channel;
    if (bytes !== '') this.send(bytes, 'data');
    const { snapshot } = channel;
    if (snapshot === null) {
      this.listen('data');
      return;
    }
    this.state.start = { id: snapshot.id, offset: snapshot.offset };
    this.state.mode = this.world.mode;
    if (this.state.mode === 'file') this.log('Replica main thread creating Bio thread to save RDB to disk');
    this.listen('data');
    this.ask(['identify'], command('REPLCONF', 'set-rdb-client-id', snapshot.client));
  }

  protected identified(text: string): void {
    if (text.startsWith('-')) {
      this.log(`Dual channel replication: Primary does not understand REPLCONF identify: ${text}`);
      this.giveUp();
      return;
    }
    const { id, offset } = this.state.start!;
    const next = String(offset + 1);
    this.log(
      `Dual channel replication: Trying a partial resynchronization using main channel (request ${id}:${next}).`,
    );
    this.do({ type: 'pause' });
    this.ask(['stream'], command('PSYNC', id, next));
  }

  protected streams(text: string): void {
    const data = this.state.data!;
    if (!text.startsWith('+CONTINUE')) {
      this.warn(`Dual channel replication: Aborting dual channel sync. Main channel psync result ${text}`);
      this.giveUp();
      return;
    }
    this.log(
      'Dual channel replication: PRIMARY <-> REPLICA sync: Primary accepted a Partial Resynchronization' +
        (data.loaded ? '.' : ', RDB load in background.'),
    );
    this.state.phase = 'transfer';
    this.state.data = { ...data, streaming: true };
    if (!data.loaded) {
      this.do({ type: 'buffer' });
      return;
    }
    this.do({
      type: 'log',
      level: 'debug',
      text: 'Dual channel replication: Psync established after rdb load',
    });
    this.join();
  }

  /** The data set is here, and the stream behind it. */
  protected join(): void {
    const { db } = this.state.data!.snapshot!;
    this.state.data = null;
    this.complete(db);
    this.log('Dual channel replication: Successfully streamed replication data into memory');
  }

  protected dataFailed(error: string): void {
    const { data } = this.state;
    // What has brought its data set has done its part.
    if (data === null || data.loaded) return;
    if (data.snapshot !== null) {
      this.transferFailed(error);
      return;
    }
    this.warn(`Dual channel replication: Error condition on socket for dual channel replication: ${error}`);
    this.retryLater();
  }
}
