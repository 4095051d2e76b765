/** The screen that runs typed commands. */
import type { ComponentChildren, VNode } from 'preact';
import { useLayoutEffect, useRef } from 'preact/hooks';
import { formatCommand } from '../bytes.js';
import { Button, Form } from '../components/controls.js';
import { Empty, ErrorNotice, Notice } from '../components/feedback.js';
import { Dialog, Facts, Heading } from '../components/layout.js';
import { plural } from '../format.js';
import { useFocus, useReadOnlyReason } from '../hooks.js';
import { DatabasePicker } from '../keys/database-picker.js';
import { Reply } from './reply.js';
import { type Entry, parseLine, type Runner } from './runner.js';

const MAX_INPUT_ROWS = 8;

interface CommandScreenProps {
  db: number;
  picker: ComponentChildren;
  runner: Runner;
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

export function CommandScreen({ db, picker, runner }: CommandScreenProps): VNode {
  const readOnlyReason = useReadOnlyReason();
  const { entries, text, setText, running, question, error, submit, answer } = runner;
  /** How far the arrow keys have gone back in the entries, and the text that they have replaced. */
  const recalled = useRef({ position: 0, draft: '' });
  const input = useFocus<HTMLTextAreaElement>();
  const output = useRef<HTMLUListElement>(null);
  useLayoutEffect(() => {
    output.current?.lastElementChild?.scrollIntoView({ block: 'nearest' });
    recalled.current.position = 0;
  }, [entries]);

  const onKeyDown = (event: KeyboardEvent): void => {
    if (event.key === 'Enter' && !event.shiftKey && !event.isComposing) {
      event.preventDefault();
      submit();
      return;
    }
    const step = { ArrowUp: 1, ArrowDown: -1 }[event.key];
    const position = recalled.current.position + (step ?? 0);
    if (step === undefined || position < 0 || position > entries.length || text.includes('\n')) return;
    event.preventDefault();
    const draft = recalled.current.position === 0 ? text : recalled.current.draft;
    recalled.current = { position, draft };
    setText(entries[entries.length - position]?.line ?? draft);
  };

  if (readOnlyReason && entries.length === 0 && text === '' && !running && !question) {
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
        {running && (
          <p class="muted pending">
            Running in database {running.db}: <code>{running.lines[0]}</code>
            {running.lines.length > 1 && `, and then ${plural(running.lines.length - 1, 'more line')}`}
          </p>
        )}
        {readOnlyReason && <Notice tone="info">{readOnlyReason}</Notice>}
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
          <Button primary disabled={running !== undefined}>
            {running ? 'Running…' : 'Run'}
          </Button>
        </Form>
      </section>
      {question && (
        <Dialog small title="Run this command?" onClose={() => answer(false)}>
          <p class="data subject">{formatCommand(parseLine(question.lines[0]!))}</p>
          <Notice tone="warn">{question.warning}</Notice>
          <Facts
            inline
            facts={{
              Node: question.address ?? 'The owner of its keys',
              Database: question.db,
              'Lines that follow': question.lines.length > 1 && question.lines.length - 1,
            }}
          />
          <div class="row end">
            <Button onClick={() => answer(false)}>Cancel</Button>
            <Button danger primary onClick={() => answer(true)}>
              Run command
            </Button>
          </div>
        </Dialog>
      )}
    </>
  );
}
