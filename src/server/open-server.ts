/** A server that admits remote clients without a password. Each of them is an administrator. */
import type { Acl } from '../acl/acl.js';
import { DEFAULT_USER } from '../acl/user.js';
import { isLoopback } from '../base/announced.js';
import type { Log } from '../base/log.js';
import { parseBindAddress } from '../config/bind-address.js';
import type { Config } from '../config/config.js';

function isBeyondLoopback(addresses: readonly string[]): boolean {
  return addresses
    .map((address) => parseBindAddress(address).host)
    .some((host) => host !== 'localhost' && !isLoopback(host));
}

export function isOpenToNetwork(config: Config, acl: Acl): boolean {
  if (config.bool('protected-mode') || acl.isLocked || !acl.get(DEFAULT_USER)!.isOpen) return false;
  const needsCertificate = config.choice('tls-auth-clients') === 'yes';
  const hasOpenPort =
    config.int('port') !== 0 ||
    config.int('rest-port') !== 0 ||
    (config.int('tls-port') !== 0 && !needsCertificate);
  const hasOpenConsole = config.int('http-port') !== 0 && config.choice('http-console-writes') === 'yes';
  return (
    (hasOpenPort && isBeyondLoopback(config.value('bind'))) ||
    (hasOpenConsole && isBeyondLoopback(config.value('http-bind')))
  );
}

/** JavaScript stays off afterwards, because any of those clients could set a password of its own. */
export function disableJavaScriptOnceOpen(config: Config, acl: Acl, log: Log): void {
  if (config.wasLoaded('js-functions-enabled')) return;
  const check = (): void => {
    if (config.choice('js-functions-enabled') === 'no' || !isOpenToNetwork(config, acl)) return;
    config.assign('js-functions-enabled', 'no');
    log.notice('JavaScript functions are disabled, because remote clients need no password.');
  };
  acl.onDefaultUser.add(check);
  config.onChange(check);
  check();
}
