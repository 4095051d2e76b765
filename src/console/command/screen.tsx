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

/** A command that was submitted, with its reply or the reason why it has none. */
export interface Entry {
  readonly id: number;
  readonly line: string;
  readonly where: string;
  readonly outcome: { readonly reply: CommandReply } | { readonly failure: string };
}

/** Stored outside the component, so that it is kept while the user visits another screen. */
export interface Transcript {
  readonly db: number;
  readonly entries: readonly Entry[];
}

interface CommandScreenProps {
  node: NodeId;
  picker: ComponentChildren;
  transcript: Transcript;
  onChange: (update: (before: Transcript) => Transcript) => void;
}

function parseLine(line: string): Bytes[] {
  if (line.includes('\0')) throw new Error('Write a NUL byte as "\\x00".');
  const args = splitWords(encodeUtf8(line));
  if (args === null) throw new Error('A quote is not closed.');
  return args;
}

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

export function CommandScreen({ node, picker, transcript, onChange }: CommandScreenProps): VNode {
  const { db, entries } = transcript;
  const readOnlyReason = useReadOnlyReason();
  const [line, setLine] = useState('');
  const [question, setQuestion] = useState<{ line: string; warning: string; node: string | null }>();
  const { run, busy, error } = useAction();
  /** How far the arrow keys have gone back in the entries. */
  const recalled = useRef(0);
  const input = useFocus<HTMLInputElement>();
  const output = useRef<HTMLUListElement>(null);
  useLayoutEffect(() => {
    output.current?.lastElementChild?.scrollIntoView({ block: 'nearest' });
  }, [entries]);

  const record = (entry: Omit<Entry, 'id'>): void => {
    onChange((before) => ({
      ...before,
      entries: [...before.entries, { ...entry, id: (before.entries.at(-1)?.id ?? 0) + 1 }].slice(
        -MAX_ENTRIES,
      ),
    }));
    // The user may have begun the next command meanwhile.
    setLine((current) => (current === entry.line ? '' : current));
    recalled.current = 0;
  };
  const send = async (text: string, confirmed: boolean, confirmedNode: string | null): Promise<void> => {
    const args = parseLine(text);
    if (args.length === 0) return;
    setQuestion(undefined);
    try {
      const result = await call('command', { node, db, args, confirmed, confirmedNode });
      if ('warning' in result) setQuestion({ line: text, ...result });
      else record({ line: text, where: `${result.node} · db ${db}`, outcome: result });
    } catch (failure) {
      record({ line: text, where: '', outcome: { failure: (failure as ApiError).message } });
    }
  };
  const recall = (event: KeyboardEvent): void => {
    const step = { ArrowUp: 1, ArrowDown: -1 }[event.key];
    const position = recalled.current + (step ?? 0);
    if (step === undefined || position < 0 || position > entries.length) return;
    event.preventDefault();
    recalled.current = position;
    setLine(entries[entries.length - position]?.line ?? '');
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
        <DatabasePicker db={db} onChange={(db) => onChange((before) => ({ ...before, db }))} />
      </Heading>
      <section class="card stack terminal" aria-label="Commands">
        {entries.length === 0 ? (
          <Empty title="No commands yet">
            Each command runs on its own, as the signed-in user. One that can destroy data asks first.
          </Empty>
        ) : (
          <ul ref={output} class="transcript data" aria-live="polite">
            {entries.map((entry) => (
              <EntryView key={entry.id} {...entry} />
            ))}
          </ul>
        )}
        <ErrorNotice error={error} />
        <Form class="row" onSubmit={() => run(() => send(line, false, null))}>
          <input
            class="grow code"
            aria-label="Command"
            placeholder="HGETALL user:1"
            autocomplete="off"
            autocapitalize="none"
            ref={input}
            spellcheck={false}
            value={line}
            onInput={(event) => setLine(event.currentTarget.value)}
            onKeyDown={recall}
          />
          <Button primary disabled={busy}>
            {busy ? 'Running…' : 'Run'}
          </Button>
        </Form>
      </section>
      {question && (
        <Dialog small title="Run this command?" onClose={() => setQuestion(undefined)}>
          <p class="data subject">{formatCommand(parseLine(question.line))}</p>
          <Notice tone="warn">{question.warning}</Notice>
          <Facts inline facts={{ Node: question.node ?? 'The owner of its keys', Database: db }} />
          <div class="row end">
            <Button onClick={() => setQuestion(undefined)}>Cancel</Button>
            <Button danger primary onClick={() => run(() => send(question.line, true, question.node))}>
              Run command
            </Button>
          </div>
        </Dialog>
      )}
    </>
  );
}
