/** Reproduces the Dockerfile's image as a folder, and runs its programs as plain processes. */
import { cpSync, mkdirSync, readFileSync, symlinkSync } from 'node:fs';
import { delimiter, dirname, join } from 'node:path';
import { packageRoot } from '../../src/base/package-root.js';
import { ToolProcess, temporaryDirectory } from './tool-process.js';

const DOCKERFILE = readFileSync(join(packageRoot, 'Dockerfile'), 'utf8');

const execForm = (instruction: string): string[] =>
  JSON.parse(new RegExp(`^${instruction} .*?(\\[.*\\])$`, 'm').exec(DOCKERFILE)![1]!);

export const ENTRYPOINT = execForm('ENTRYPOINT');
export const HEALTHCHECK = execForm('HEALTHCHECK');
export const STOPSIGNAL = /^STOPSIGNAL (\w+)$/m.exec(DOCKERFILE)![1] as NodeJS.Signals;

/**
 * The image has only the files that the Dockerfile's last stage copies, and no development dependency. It is
 * removed when the test ends.
 */
export class Image {
  readonly #root = temporaryDirectory();

  constructor() {
    for (const [, from, to] of DOCKERFILE.matchAll(/^COPY --from=build \/src\/(\S+) (\S+)$/gm)) {
      if (from !== 'node_modules')
        cpSync(join(packageRoot, from!), join(this.#root, to!), { recursive: true });
    }
    const { dependencies } = JSON.parse(readFileSync(join(packageRoot, 'package.json'), 'utf8'));
    for (const name of Object.keys(dependencies)) {
      const link = join(this.#root, 'node_modules', name);
      mkdirSync(dirname(link), { recursive: true });
      symlinkSync(join(packageRoot, 'node_modules', name), link);
    }
  }

  /** @param directory the working directory, which stands for the volume */
  run(command: readonly (string | number)[], directory: string, env: NodeJS.ProcessEnv = {}): ToolProcess {
    const PATH = [join(this.#root, 'bin'), dirname(process.execPath), process.env.PATH].join(delimiter);
    return new ToolProcess(['env', '-C', directory, ...command], {
      PATH,
      NODE_OPTIONS: /^ENV NODE_OPTIONS=(.*)$/m.exec(DOCKERFILE)![1],
      KVASIR_PASSWORD: undefined,
      ...env,
    });
  }
}
