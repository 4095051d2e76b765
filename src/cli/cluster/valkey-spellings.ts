/** The option names of `valkey-cli --cluster`, as hidden aliases. */
import { type Command, Option } from 'commander';
import { addAlias } from '../arguments.js';

/** Options that valkey-cli calls --cluster-<name>. */
const PREFIXED =
  'replicas replica search-multiple-owners from to slots yes pipeline replace weight simulate threshold only-primaries only-replicas from-user from-pass from-askpass copy'.split(
    ' ',
  );

/** Other valkey-cli and redis-cli names for our options, without the --cluster- prefix. */
const RENAMED: Readonly<Record<string, readonly string[]>> = {
  'with-unreachable-primaries': ['fix-with-unreachable-primaries', 'fix-with-unreachable-masters'],
  'migrate-timeout': ['timeout'],
  'use-empty': ['use-empty-primaries', 'use-empty-masters'],
  replica: ['slave'],
  'replica-of': ['primary-id', 'primaries-id', 'master-id'],
  'only-primaries': ['only-masters'],
};

export function addValkeySpellings(command: Command): void {
  const names = command.options.map((option) => option.name());
  for (const name of names) {
    const aliases = [...(PREFIXED.includes(name) ? [name] : []), ...(RENAMED[name] ?? [])];
    for (const alias of aliases) addAlias(command, name, `cluster-${alias}`);
  }
  // These flags are accepted and ignored, because the commands are always verbose and never warn about a
  // password argument.
  for (const flag of ['--no-auth-warning', '--verbose']) command.addOption(new Option(flag).hideHelp());
  if (!names.includes('yes')) command.addOption(new Option('--cluster-yes').hideHelp());
  if (names.includes('legacy')) {
    command.addOption(new Option('--cluster-use-atomic-slot-migration').conflicts('legacy').hideHelp());
  }
}
