/** `npm run bench:headlines`: writes the results of `kvasir benchmark` that the README cites. It runs in the package root. */
import { writeFileSync } from 'node:fs';
import { benchmarkSection, pageHead } from './benchmark-page.js';

const PAGE = 'bench/results/headlines.md';
/** The options of each section. The script's own arguments are added to all. */
const SECTIONS = {
  'Without persistence': '--keys 1000000 --seconds 1.5',
  'Both with an AOF, values of 64 B': '--persistence aof --commands set',
  'Both with an AOF, values of 4 KB': '--persistence aof --commands set --value-size 4096 --keys 20000',
  'Applications at full speed': '--workload all',
  'Applications at 500 requests a second': '--workload all --rate 500 --seconds 4',
};

let page = pageHead('Headline rates', 'bench:headlines');
for (const [title, options] of Object.entries(SECTIONS)) {
  page += benchmarkSection(title, options);
  // A later failure leaves the finished sections.
  writeFileSync(PAGE, page);
}
console.log(page);
