/** The machine of .ci/vm-image under QEMU. It has no network: scripts and client connections go through serial ports. */
import { cpSync, existsSync, mkdirSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { connect, type Socket } from 'node:net';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { expect, onTestFinished } from 'vitest';
import { packageRoot } from '../../src/base/package-root.js';
import { run } from '../shipped/programs.js';
import { RespClient } from '../support/resp-client.js';
import { ToolProcess, temporaryDirectory } from '../support/tool-process.js';

/** For whatever the emulated processor has to do. */
export const GUEST_WAIT = { timeout: 900_000, interval: 1000 };
/** For each boot. */
const MAX_CONNECTIONS = 16;
const KERNEL_OPTIONS = 'root=/dev/vda rw console=ttyS0 quiet panic=-1 mitigations=off no_timer_check';
const ADDON = 'build/Release/kvasir.node';

function copyPackage(target: string): void {
  const { dependencies } = JSON.parse(readFileSync(join(packageRoot, 'package.json'), 'utf8'));
  const modules = Object.keys(dependencies).map((name) => `node_modules/${name}`);
  for (const path of ['package.json', 'bin', 'deploy', 'dist/bundle', 'dist/build-info.json', ...modules])
    cpSync(join(packageRoot, path), join(target, path), { recursive: true });
  cpSync(join(process.env.KVASIR_PREBUILD ?? packageRoot, ADDON), join(target, ADDON));
}

function isStopped(pid: number): boolean {
  const tasks = `/proc/${pid}/task`;
  return readdirSync(tasks).every((id) => readFileSync(`${tasks}/${id}/stat`, 'latin1').includes(') T '));
}

export class Guest {
  readonly #work = temporaryDirectory();
  #qemu!: ToolProcess;
  #shell!: Socket;
  #answers!: AsyncIterator<string>;
  #connections = 0;

  private constructor(private readonly image: string) {}

  /** Boots a new machine with the package in /opt/kvasir, and an empty ext4 disk on /var/lib/kvasir. */
  static async start(): Promise<Guest> {
    const guest = new Guest((await run(packageRoot, ['.ci/vm-image'])).trim());
    const work = guest.#work;
    copyPackage(join(work, 'opt/kvasir'));
    cpSync(join(import.meta.dirname, 'agent'), join(work, 'opt/agent'));
    await run(work, ['cp', join(guest.image, 'root.img'), '.']);
    await run(work, ['mke2fs', '-t', 'ext4', '-d', 'opt', 'opt.img', '1G']);
    await run(work, ['mke2fs', '-t', 'ext4', '-b', '4096', 'data.img', '256M']);
    await guest.boot();
    return guest;
  }

  async boot(): Promise<void> {
    const work = this.#work;
    const shell = join(work, 'shell');
    const ports = [...Array.from({ length: MAX_CONNECTIONS }, (_, i) => `client${i}`), 'shell'];
    rmSync(shell, { force: true });
    this.#connections = 0;
    this.#qemu = new ToolProcess([
      ...['qemu-system-x86_64', '-nodefaults', '-display', 'none', '-serial', 'stdio', '-no-reboot'],
      ...['-cpu', 'Nehalem', '-smp', 1, '-m', 1200, '-nic', 'none', '-device', 'virtio-serial'],
      ...['-kernel', join(this.image, 'kernel'), '-initrd', join(this.image, 'initrd')],
      ...['-append', `${KERNEL_OPTIONS} systemd.default_timeout_start_sec=${GUEST_WAIT.timeout}ms`],
      ...['root', 'opt', 'data'].flatMap((disk) => [
        '-drive',
        `file=${work}/${disk}.img,format=raw,if=virtio,cache=unsafe`,
      ]),
      ...ports.flatMap((name) => [
        ...['-chardev', `socket,id=${name},path=${work}/${name},server=on,wait=off`],
        ...['-device', `virtserialport,chardev=${name},name=${name}`],
      ]),
    ]);
    await expect.poll(() => existsSync(shell) || this.#qemu.stderr).toBe(true);
    this.#shell = connect(shell);
    this.#answers = createInterface(this.#shell)[Symbol.asyncIterator]();
    await this.run('true');
  }

  /** Runs one script at a time, and returns its output. @throws unless it succeeds */
  async run(script: string): Promise<string> {
    this.#shell.write(`${Buffer.from(script).toString('base64')}\n`);
    const timer = setTimeout(() => this.#qemu.child.kill('SIGKILL'), GUEST_WAIT.timeout);
    const answer = await this.#answers.next().catch(() => null);
    clearTimeout(timer);
    if (answer === null || answer.done)
      throw new Error(`no answer to: ${script}\n${this.#qemu.stdout}${this.#qemu.stderr}`);
    const [code, encoded = ''] = answer.value.split(' ');
    const output = Buffer.from(encoded, 'base64').toString().trim();
    if (code !== '0') throw new Error(`exit code ${code} of: ${script}\n${output}`);
    return output;
  }

  /** Connects to a port on the guest's loopback address. The client does not notice when the server closes. */
  async connect(port: number): Promise<RespClient> {
    const name = `client${this.#connections++}`;
    const client = await RespClient.connect({ path: join(this.#work, name), timeoutMs: GUEST_WAIT.timeout });
    onTestFinished(() => client.close());
    await this.run(`exec 4<>/dev/virtio-ports/${name} 5<>/dev/tcp/127.0.0.1/${port} 2>/dev/null
      cat <&4 >&5 &
      cat <&5 >&4 &`);
    return client;
  }

  async losePower(): Promise<void> {
    await this.#qemu.kill('SIGKILL');
  }

  /** Returns a copy of /var/lib/kvasir as a power loss would leave it now: without the guest's page cache. The guest runs on. */
  async copyAfterPowerLoss(): Promise<string> {
    const { child } = this.#qemu;
    const work = temporaryDirectory();
    child.kill('SIGSTOP');
    try {
      await expect.poll(() => isStopped(child.pid!)).toBe(true);
      await run(work, ['cp', join(this.#work, 'data.img'), '.']);
    } finally {
      child.kill('SIGCONT');
    }
    await run(work, ['e2fsck', '-p', '-E', 'journal_only', 'data.img']);
    mkdirSync(join(work, 'files'));
    await run(work, ['debugfs', '-R', 'rdump / files', 'data.img']);
    rmSync(join(work, 'data.img'));
    return join(work, 'files');
  }
}
