import type { ComponentChildren, VNode } from 'preact';
import type { ApiError } from '../api.js';
import type { Query } from '../hooks.js';
import { Button } from './controls.js';

export type Tone = 'good' | 'warn' | 'bad' | 'info' | 'plain';

interface ToneProps {
  tone: Tone;
  children: ComponentChildren;
}

export function Badge({ tone, children }: ToneProps): VNode {
  return <span class={`badge ${tone}`}>{children}</span>;
}

export function Notice({ tone, children }: ToneProps): VNode {
  return (
    <p class={`notice ${tone}`} role={tone === 'bad' ? 'alert' : 'status'}>
      {children}
    </p>
  );
}

export function ErrorNotice({ error }: { error: ApiError | undefined }): VNode | null {
  return error ? <Notice tone={error.isOutcomeUnknown ? 'warn' : 'bad'}>{error.message}</Notice> : null;
}

export function Empty({ title, children }: { title: string; children?: ComponentChildren }): VNode {
  return (
    <div class="empty">
      <strong>{title}</strong>
      {children}
    </div>
  );
}

/** Shows the data of a query, or why there is none. */
export function Loaded<T>({
  query,
  children,
}: {
  query: Query<T>;
  children: (data: T) => ComponentChildren;
}): VNode {
  const { data, error, refresh } = query;
  if (data !== undefined && (error === undefined || error.temporary)) {
    return (
      <>
        {error && (
          <div class="stale">
            <Notice tone="warn">Out of date. {error.message}</Notice>
          </div>
        )}
        {children(data)}
      </>
    );
  }
  if (error === undefined) return <div class="empty">Loading…</div>;
  return (
    <Empty title={error.status === 403 ? 'Not permitted' : 'Not available'}>
      <p role="alert">{error.message}</p>
      <Button onClick={refresh}>Try again</Button>
    </Empty>
  );
}
