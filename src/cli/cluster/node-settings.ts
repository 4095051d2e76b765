/** Saves and checks the settings of single nodes. */
import { ReplyError } from '../../base/reply-reader.js';
import type { Member } from '../../client/cluster/view.js';
import { NodeError } from '../../client/errors.js';
import { readSetting } from '../../client/info.js';
import type { Context } from './context.js';

/** False if the node has no configuration file. @throws NodeError */
export async function saveSettings({ connection, name }: Member): Promise<boolean> {
  const saved = await connection.request(['CONFIG', 'REWRITE']);
  if (!(saved instanceof ReplyError)) return true;
  if (saved.message.includes('without a config file')) return false;
  throw new NodeError(name, `set, but not saved: ${saved.message}`);
}

/** A replica that cannot log in never gets the data, although every node lists it as a replica. */
export async function warnOfMissingLogins({ report }: Context, replicas: readonly Member[]): Promise<void> {
  for (const { name, connection } of replicas) {
    const [password, login, sharesUsers] = await Promise.all(
      ['requirepass', 'primaryauth', 'shared-users'].map((setting) => readSetting(connection, setting)),
    );
    if (password && login === '' && sharesUsers !== 'yes')
      report.warning(
        `${name} has requirepass but no primaryauth, so it cannot log in to its primary. Set primaryauth on every node.`,
      );
  }
}
