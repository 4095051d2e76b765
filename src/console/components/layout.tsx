import type { ComponentChildren, VNode } from 'preact';
import { useLayoutEffect, useRef } from 'preact/hooks';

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
  onClose,
  children,
}: {
  title: string;
  small?: boolean;
  /** Omits the card and the heading, because the children render their own. */
  bare?: boolean;
  /** A write is on its way. Closing could not stop it, so the dialog stays until its outcome is known. */
  busy?: boolean;
  onClose: () => void;
  children: ComponentChildren;
}): VNode {
  const dialog = useRef<HTMLDialogElement>(null);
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
      closedby={busy ? 'none' : 'closerequest'}
      onClose={busy ? () => dialog.current!.showModal() : onClose}
    >
      {!bare && <h1>{title}</h1>}
      {children}
    </dialog>
  );
}
