// Type-checked by scripts/pack-test.mjs against the installed package.
import kvasir = require('kvasir');

void kvasir.createServer({ maxclients: 10 }).listen(6380);
