/** Counts the findings of one kind and prints the first `limit` of them. */
export class Findings {
  count = 0;

  constructor(
    private readonly print: (line: string) => void,
    private readonly limit: number = 20,
  ) {}

  add(message: string): void {
    if (this.count < this.limit) this.print(message);
    else if (this.count === this.limit) this.print('Further findings of this kind are only counted.');
    this.count++;
  }
}
