/**
 * The screen that runs typed commands, one at a time. The server decides which commands need a confirmation.
 */
import type { ComponentChildren, VNode } from 'preact';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import { splitWords } from '../../config/quoting.js';
import type { Bytes, CommandReply, NodeId } from '../../http/api/contract.js';
import { type ApiError, call } from '../api.js';
import { encodeUtf8, formatCommand } from '../bytes.js';
import { Button, Form } from '../components/controls.js';
import { Empty, ErrorNotice, Notice } from '../components/feedback.js';
import { Dialog, Facts, Heading } from '../components/layout.js';
import { useAction, useFocus, useReadOnlyReason } from '../hooks.js';
import { DatabasePicker } from '../keys/database-picker.js';
import { Reply } from './reply.js';

const MAX_ENTRIES = 50;
const MAX_INPUT_ROWS = 8;

/** A command that was submitted, with its reply or the reason why it has none. */
export interface Entry {
  readonly id: number;
  readonly line: string;
  readonly where: string;
  readonly outcome: { readonly reply: CommandReply } | { readonly failure: string };
}

interface CommandScreenProps {
  node: NodeId;
  db: number;
  picker: ComponentChildren;
  /** Stored outside the component, so that they are kept while the user visits another screen. */
  entries: readonly Entry[];
  onChange: (update: (before: readonly Entry[]) => readonly Entry[]) => void;
}

/** The first of `lines` waits for a confirmation. */
interface Question {
  readonly lines: readonly string[];
  readonly warning: string;
  readonly node: string | null;
}

function parseLine(line: string): Bytes[] {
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
function parseLines(lines: readonly string[]): Bytes[][] {
  if (lines.length > MAX_ENTRIES)
    throw new Error(`Run takes up to ${MAX_ENTRIES} lines. Use kvasir cli for more.`);
  return lines.map(parseLine);
}

const isError = (reply: CommandReply): boolean =>
  typeof reply === 'object' && reply !== null && 'error' in reply;

function EntryView({ line, where, outcome }: Entry): VNode {
  return (
    <li>
      <div class="request">
        <b>{line}</b>
        <span class="muted">{where}</span>
      </div>
      {'reply' in outcome ? <Reply reply={outcome.reply} /> : <span class="warn">{outcome.failure}</span>}
    </li>
  );
}

export function CommandScreen({ node, db, picker, entries, onChange }: CommandScreenProps): VNode {
  const readOnlyReason = useReadOnlyReason();
  const [text, setText] = useState('');
  const [question, setQuestion] = useState<Question>();
  const { run, busy, error } = useAction();
  /** How far the arrow keys have gone back in the entries. */
  const recalled = useRef(0);
  const input = useFocus<HTMLTextAreaElement>();
  const output = useRef<HTMLUListElement>(null);
  useLayoutEffect(() => {
    output.current?.lastElementChild?.scrollIntoView({ block: 'nearest' });
  }, [entries]);

  // A confirmation applies to the node and the database that it has named.
  useLayoutEffect(() => setQuestion(undefined), [node, db]);

  const record = (entry: Omit<Entry, 'id'>): void => {
    onChange((before) => [...before, { ...entry, id: (before.at(-1)?.id ?? 0) + 1 }].slice(-MAX_ENTRIES));
    // The user may have begun the next command meanwhile.
    setText((current) => {
      const [first, ...rest] = linesOf(current);
      return first === entry.line ? rest.join('\n') : current;
    });
    recalled.current = 0;
  };
  /** Runs the lines in order, up to the first one that fails or needs a confirmation. */
  const send = async (lines: readonly string[], answered?: Question): Promise<void> => {
    const commands = parseLines(lines);
    setQuestion(undefined);
    for (const [i, line] of lines.entries()) {
      const confirmed = i === 0 && answered !== undefined;
      const confirmedNode = confirmed ? answered.node : null;
      try {
        const result = await call('command', { node, db, args: commands[i]!, confirmed, confirmedNode });
        if ('warning' in result) return setQuestion({ lines: lines.slice(i), ...result });
        record({ line, where: `${result.node} · db ${db}`, outcome: result });
        if (isError(result.reply)) return;
      } catch (failure) {
        return record({ line, where: '', outcome: { failure: (failure as ApiError).message } });
      }
    }
  };
  const submit = (): void => run(() => send(linesOf(text)));
  const onKeyDown = (event: KeyboardEvent): void => {
    if (event.key === 'Enter' && !event.shiftKey && !event.isComposing) {
      event.preventDefault();
      submit();
      return;
    }
    const step = { ArrowUp: 1, ArrowDown: -1 }[event.key];
    const position = recalled.current + (step ?? 0);
    if (step === undefined || position < 0 || position > entries.length || text.includes('\n')) return;
    event.preventDefault();
    recalled.current = position;
    setText(entries[entries.length - position]?.line ?? '');
  };

  if (readOnlyReason) {
    return (
      <>
        <Heading title="Run a command" />
        <div class="card">
          <Empty title="Commands are turned off">{readOnlyReason}</Empty>
        </div>
      </>
    );
  }
  return (
    <>
      <Heading title="Run a command">
        {picker}
        <DatabasePicker db={db} />
      </Heading>
      <section class="card stack terminal" aria-label="Commands">
        {entries.length === 0 ? (
          <Empty title="No commands yet">
            Each line is a command, and runs on its own, as the signed-in user. One that can destroy data asks
            first.
          </Empty>
        ) : (
          <ul ref={output} class="transcript data" aria-live="polite">
            {entries.map((entry) => (
              <EntryView key={entry.id} {...entry} />
            ))}
          </ul>
        )}
        <ErrorNotice error={error} />
        <Form class="row" onSubmit={submit}>
          <textarea
            rows={Math.min(MAX_INPUT_ROWS, text.split('\n').length)}
            class="grow code"
            aria-label="Command"
            placeholder="HGETALL user:1"
            autocomplete="off"
            autocapitalize="none"
            ref={input}
            spellcheck={false}
            value={text}
            onInput={(event) => setText(event.currentTarget.value)}
            onKeyDown={onKeyDown}
          />
          <Button primary disabled={busy}>
            {busy ? 'Running…' : 'Run'}
          </Button>
        </Form>
      </section>
      {question && (
        <Dialog small title="Run this command?" onClose={() => setQuestion(undefined)}>
          <p class="data subject">{formatCommand(parseLine(question.lines[0]!))}</p>
          <Notice tone="warn">{question.warning}</Notice>
          <Facts inline facts={{ Node: question.node ?? 'The owner of its keys', Database: db }} />
          <div class="row end">
            <Button onClick={() => setQuestion(undefined)}>Cancel</Button>
            <Button danger primary onClick={() => run(() => send(question.lines, question))}>
              Run command
            </Button>
          </div>
        </Dialog>
      )}
    </>
  );
}
