/** The process of one trial. Its argument and its output are JSON. Its servers end with it, because it has a PID namespace. */
import { runTrial } from './trial.js';

process.stdin.on('end', () => process.exit(1)).resume();
const outcome = await runTrial(JSON.parse(process.argv[2]!));
process.stdout.write(JSON.stringify(outcome), () => process.exit(0));
