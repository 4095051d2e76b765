/** The bundle behind `kvasir`. */
import { kvasirMain, startsServer } from '../main.js';
import type { Program } from './launch.js';

export const main: Program['main'] = async (started) => {
  await kvasirMain(process.argv, async (start) => {
    await (await import('../process/program.js')).serve(start);
    started();
  });
  if (!startsServer(process.argv)) started();
};
