import type { VNode } from 'preact';
import { signIn } from './api.js';
import { Button, Form } from './components/controls.js';
import { Notice } from './components/feedback.js';
import { Brand } from './components/layout.js';
import { useAction } from './hooks.js';

export function SignIn({ onCancel }: { onCancel?: () => void }): VNode {
  const { run, busy, error } = useAction();
  return (
    <main class="sign-in">
      <Form class="card stack" onSubmit={(field) => run(() => signIn(field('user'), field('password')))}>
        <Brand />
        <div>
          <h1>Sign in</h1>
          <p class="muted">The console has the permissions of your ACL user.</p>
        </div>
        <label>
          User
          <input name="user" placeholder="default" autocomplete="username" autocapitalize="none" />
        </label>
        <label>
          Password
          <input name="password" type="password" autocomplete="current-password" />
        </label>
        {error && (
          <Notice tone="bad">{error.status === 401 ? 'Wrong user or password.' : error.message}</Notice>
        )}
        <Button primary disabled={busy}>
          Sign in
        </Button>
        {onCancel && (
          <Button disabled={busy} onClick={onCancel}>
            Cancel
          </Button>
        )}
      </Form>
    </main>
  );
}
