import { createServer, type Server, type Socket } from 'node:net';

/** A fake target server whose replies the test controls. `next` returns the words of the next command. */
export class FakeTarget {
  readonly #server: Server;
  readonly #commands: string[][] = [];
  readonly #wanted: ((words: string[]) => void)[] = [];
  readonly sockets: Socket[] = [];
  #rest = '';

  constructor(connected?: (socket: Socket) => void) {
    this.#server = createServer((socket) => {
      this.sockets.push(socket);
      socket.on('error', () => {});
      connected?.(socket);
      socket.on('data', (data) => {
        this.#rest += data.toString('latin1');
        this.#parse();
      });
    });
  }

  async listen(): Promise<string> {
    await new Promise<void>((done) => this.#server.listen(0, '127.0.0.1', done));
    return String((this.#server.address() as { port: number }).port);
  }

  next(): Promise<string[]> {
    const words = this.#commands.shift();
    return words === undefined ? new Promise((done) => this.#wanted.push(done)) : Promise.resolve(words);
  }

  answer(line: string): void {
    this.sockets.at(-1)!.write(`${line}\r\n`);
  }

  close(): void {
    for (const socket of this.sockets) socket.destroy();
    this.#server.close();
  }

  #parse(): void {
    for (;;) {
      const head = /^\*(\d+)\r\n/.exec(this.#rest);
      if (head === null) return;
      let at = head[0].length;
      const words: string[] = [];
      for (let i = 0; i < Number(head[1]); i++) {
        const size = /^\$(\d+)\r\n/.exec(this.#rest.slice(at, at + 20));
        if (size === null) return;
        at += size[0].length;
        if (this.#rest.length < at + Number(size[1]) + 2) return;
        words.push(this.#rest.slice(at, at + Number(size[1])));
        at += Number(size[1]) + 2;
      }
      this.#rest = this.#rest.slice(at);
      const wanted = this.#wanted.shift();
      if (wanted === undefined) this.#commands.push(words);
      else wanted(words);
    }
  }
}

export async function withFakeTarget(
  work: (fakeTarget: FakeTarget, port: string) => Promise<void>,
): Promise<void> {
  const fakeTarget = new FakeTarget();
  const port = await fakeTarget.listen();
  try {
    await work(fakeTarget, port);
  } finally {
    fakeTarget.close();
  }
}
