/**
 * Runs typed lines, one at a time. The server decides which need a confirmation. The shell owns this state, so the lines
 * go on while the user visits another screen.
 */
import { useRef, useState } from 'preact/hooks';
import { splitWords } from '../../config/quoting.js';
import type { Bytes, CommandReply, NodeId } from '../../http/api/contract.js';
import { type ApiError, call } from '../api.js';
import { encodeUtf8 } from '../bytes.js';
import { useAction, useIsMounted } from '../hooks.js';

const MAX_ENTRIES = 50;

/** A command that was submitted, with its reply or the reason why it has none. */
export interface Entry {
  readonly id: number;
  readonly line: string;
  readonly where: string;
  readonly outcome: { readonly reply: CommandReply } | { readonly failure: string };
}

/** Submitted lines keep the node and the database that were chosen then. */
interface Batch {
  readonly lines: readonly string[];
  readonly node: NodeId;
  readonly db: number;
}

/** The first line of the batch waits for a confirmation. */
interface Question extends Batch {
  readonly warning: string;
  /** The node that would run it. Null if that depends on its keys. */
  readonly address: string | null;
}

export interface Runner {
  readonly entries: readonly Entry[];
  /** What the user has typed and not submitted. */
  readonly text: string;
  readonly setText: (text: string) => void;
  /** The lines that have no reply yet, the running one first. */
  readonly running: Batch | undefined;
  readonly question: Question | undefined;
  readonly error: ApiError | undefined;
  readonly submit: () => void;
  readonly answer: (isConfirmed: boolean) => void;
}

export function parseLine(line: string): Bytes[] {
  if (line.includes('\0')) throw new Error('Write a NUL byte as "\\x00".');
  const args = splitWords(encodeUtf8(line));
  if (args === null) throw new Error(`A quote is not closed: ${line.slice(0, 100)}`);
  return args;
}

/** Without blank lines and byte-order marks. */
function linesOf(text: string): string[] {
  return text
    .split(/[\r\n]/)
    .map((line) => line.replace(/^\ufeff/, ''))
    .filter((line) => line.trim() !== '');
}

/** @throws Error, so that no line runs if one is invalid. */
function checkLines(lines: readonly string[]): void {
  if (lines.length > MAX_ENTRIES)
    throw new Error(`Run takes up to ${MAX_ENTRIES} lines. Use kvasir cli for more.`);
  for (const line of lines) parseLine(line);
}

const isError = (reply: CommandReply): boolean =>
  typeof reply === 'object' && reply !== null && 'error' in reply;

export function useRunner(node: NodeId, db: number): Runner {
  const [entries, setEntries] = useState<readonly Entry[]>([]);
  const [text, setText] = useState('');
  const [running, setRunning] = useState<Batch>();
  const [question, setQuestion] = useState<Question>();
  const { run, error } = useAction();
  const isMounted = useIsMounted();
  const latest = useRef({ text, node, db });
  latest.current = { text, node, db };

  const record = (entry: Omit<Entry, 'id'>): void =>
    setEntries((before) => [...before, { ...entry, id: (before.at(-1)?.id ?? 0) + 1 }].slice(-MAX_ENTRIES));
  /** Returns lines to the input, unless they would replace new text there, or run somewhere else. */
  const giveBack = (batch: Batch): void => {
    const now = latest.current;
    if (now.text === '' && now.node === batch.node && now.db === batch.db) setText(batch.lines.join('\n'));
    else
      for (const line of batch.lines)
        record({ line, where: `db ${batch.db}`, outcome: { failure: 'Not run.' } });
  };
  /** Runs the first line of the batch. */
  const step = async (batch: Batch, answered?: Question): Promise<'done' | 'failed' | 'asked'> => {
    const line = batch.lines[0]!;
    try {
      const result = await call('command', {
        node: batch.node,
        db: batch.db,
        args: parseLine(line),
        confirmed: answered !== undefined,
        confirmedNode: answered?.address ?? null,
      });
      if ('warning' in result) {
        setQuestion({ ...batch, warning: result.warning, address: result.node });
        return 'asked';
      }
      record({ line, where: `${result.node} · db ${batch.db}`, outcome: result });
      return isError(result.reply) ? 'failed' : 'done';
    } catch (failure) {
      record({ line, where: `db ${batch.db}`, outcome: { failure: (failure as ApiError).message } });
      return 'failed';
    }
  };
  /** Runs the lines in order, up to the first one that fails or needs a confirmation. */
  const send = async (batch: Batch, answered?: Question): Promise<void> => {
    const from = (first: number): Batch => ({ ...batch, lines: batch.lines.slice(first) });
    // After a change of the user, further lines would run as the new one.
    for (let i = 0; i < batch.lines.length && isMounted(); i++) {
      setRunning(from(i));
      const outcome = await step(from(i), i === 0 ? answered : undefined);
      if (outcome === 'failed') giveBack(from(i + 1));
      if (outcome !== 'done') break;
    }
    setRunning(undefined);
  };
  const submit = (): void =>
    run(async () => {
      const lines = linesOf(text);
      checkLines(lines);
      setText('');
      await send({ lines, node, db });
    });
  const answer = (isConfirmed: boolean): void => {
    if (question === undefined) return;
    setQuestion(undefined);
    if (isConfirmed) run(() => send(question, question));
    else giveBack(question);
  };
  return { entries, text, setText, running, question, error, submit, answer };
}
