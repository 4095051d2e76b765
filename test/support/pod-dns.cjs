// Preloaded into the processes of kubernetes.ts and pod-names.ts. Resolves names from a JSON file, and `localhost` to the pod itself.
const dns = require('node:dns');
const { readFileSync } = require('node:fs');
const { isIP } = require('node:net');

const { lookup } = dns;
dns.lookup = (name, ...rest) => {
  const hosts = {
    ...JSON.parse(readFileSync(process.env.TEST_HOSTS, 'utf8')),
    localhost: process.env.POD_IP,
  };
  const address = isIP(name) ? name : hosts[name];
  if (address !== undefined) return lookup(address, ...rest);
  process.nextTick(rest.at(-1), Object.assign(new Error(`${name} is not known`), { code: 'ENOTFOUND' }));
};
require('node:module').syncBuiltinESMExports();
