import type { ComponentChildren, VNode } from 'preact';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import { Button } from './controls.js';

export function Brand(): VNode {
  return (
    <span class="brand">
      <img alt="" src={document.querySelector<HTMLLinkElement>('link[rel=icon]')!.href} />
      Kvasir
    </span>
  );
}

export function Heading({
  title,
  detail,
  children,
}: {
  title: string;
  detail?: ComponentChildren;
  children?: ComponentChildren;
}): VNode {
  return (
    <div class="row spread">
      <div class="row heading">
        <h1>{title}</h1>
        <span class="muted">{detail}</span>
      </div>
      <div class="row">{children}</div>
    </div>
  );
}

export function Card({
  title,
  aside,
  children,
}: {
  title: string;
  aside?: ComponentChildren;
  children: ComponentChildren;
}): VNode {
  return (
    <section class="card stack" aria-label={title}>
      <div class="row spread">
        <h2>{title}</h2>
        {aside}
      </div>
      {children}
    </section>
  );
}

/** Labelled values. An entry that is `false` is left out. */
export function Facts({
  facts,
  inline,
}: {
  facts: Readonly<Record<string, ComponentChildren>>;
  inline?: boolean;
}): VNode {
  return (
    <dl class={inline ? 'facts inline' : 'facts'}>
      {Object.entries(facts)
        .filter(([, value]) => value !== false)
        .map(([label, value]) => (
          <div key={label}>
            <dt>{label}</dt>
            <dd>{value}</dd>
          </div>
        ))}
    </dl>
  );
}

export function Swatch({ color }: { color: string }): VNode {
  return <i class="swatch" style={{ background: color }} />;
}

export function Dialog({
  title,
  small,
  bare,
  busy,
  edits,
  onClose,
  children,
}: {
  title: string;
  small?: boolean;
  /** Omits the card and the heading, because the children render their own. */
  bare?: boolean;
  /** A write is on its way. Closing could not stop it, so the dialog stays until its outcome is known. */
  busy?: boolean;
  /** It takes text that would be lost, so Escape asks first once the user has typed. */
  edits?: boolean;
  onClose: () => void;
  children: ComponentChildren;
}): VNode {
  const dialog = useRef<HTMLDialogElement>(null);
  const [draft, setDraft] = useState<'untouched' | 'changed' | 'asking'>('untouched');
  const stays = busy || draft !== 'untouched';
  const lastEdited = useRef<HTMLElement>(null);
  const onInput = ({ target }: Event): void => {
    lastEdited.current = target as HTMLElement;
    if (edits) setDraft('changed');
  };
  const keepEditing = (): void => {
    setDraft('changed');
    lastEdited.current?.focus();
  };
  // On the window, because the focus leaves the dialog when its button is disabled or removed.
  useLayoutEffect(() => {
    const onKeyDown = (event: KeyboardEvent): void => {
      if (event.key !== 'Escape' || event.isComposing || !stays) return;
      // It would close a dialog behind this one.
      event.preventDefault();
      if (!busy) setDraft('asking');
    };
    addEventListener('keydown', onKeyDown);
    return () => removeEventListener('keydown', onKeyDown);
  }, [stays, busy]);
  useLayoutEffect(() => {
    const opener = document.activeElement as HTMLElement | null;
    dialog.current!.showModal();
    // A dialog that is removed without close() does not return the focus by itself.
    return () => queueMicrotask(() => opener?.focus());
  }, []);
  return (
    <dialog
      ref={dialog}
      class={bare ? 'bare' : `card stack${small ? ' small' : ''}`}
      aria-label={title}
      // Not every browser has `closedby`, and a second Escape cannot be cancelled.
      closedby={stays ? 'none' : 'closerequest'}
      onClose={stays ? () => dialog.current!.showModal() : onClose}
      onInput={onInput}
    >
      {!bare && <h1>{title}</h1>}
      {draft === 'asking' && !busy && (
        <div class="notice warn row spread" role="alert">
          Discard your changes?
          <div class="row">
            <Button onClick={keepEditing}>Keep editing</Button>
            <Button danger onClick={onClose}>
              Discard
            </Button>
          </div>
        </div>
      )}
      {children}
    </dialog>
  );
}
