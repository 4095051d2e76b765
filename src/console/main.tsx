import { render, type VNode } from 'preact';
import { useState } from 'preact/hooks';
import { call, USER_CHANGED } from './api.js';
import { Loaded } from './components/feedback.js';
import { useQuery, useWindowEvent } from './hooks.js';
import { AllowedDatabases } from './keys/database-picker.js';
import { ignoreRepeatedActivation } from './repeats.js';
import { Shell } from './shell.js';
import { SignIn } from './sign-in.js';

function Console(): VNode {
  const session = useQuery(async () => {
    const info = await call('session', {});
    const databases = await call('allowed-databases', {});
    return { info, databases: databases?.length ? databases : null };
  }, []);
  const [signingIn, setSigningIn] = useState(false);
  if (session.error?.status === 401) return <SignIn />;
  if (signingIn) return <SignIn onCancel={() => setSigningIn(false)} />;
  return (
    <Loaded query={session}>
      {({ info, databases }) => (
        <AllowedDatabases value={databases}>
          <Shell session={info} onSignIn={() => setSigningIn(true)} />
        </AllowedDatabases>
      )}
    </Loaded>
  );
}

/** A new `key` prop remounts the console, which discards the data that the previous user has loaded. */
function App(): VNode {
  return <Console key={useWindowEvent(USER_CHANGED)} />;
}

ignoreRepeatedActivation();
render(<App />, document.getElementById('app')!);
