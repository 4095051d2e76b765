/** The bundle behind `kvasir-server`. */
import { serve } from '../process/program.js';
import { serverMain } from '../server.js';
import type { Program } from './launch.js';

export const main: Program['main'] = (started) =>
  serverMain(process.argv, async (start) => {
    await serve(start);
    started();
  });
