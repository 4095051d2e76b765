export interface Report {
  line(text: string): void;
  step(text: string): void;
  ok(text: string): void;
  warning(text: string): void;
  error(text: string): void;
  progress(total: number, unit: string): Progress;
}

export interface Progress {
  advance(count: number): void;
  /** Erases the bar until it advances again. */
  end(): void;
}

/** A report whose lines may arrive while a progress bar is drawn. */
export function interleaved(report: Report): Report {
  let bar: Progress | undefined;
  const printer =
    (level: Exclude<keyof Report, 'progress'>) =>
    (text: string): void => {
      bar?.end();
      report[level](text);
    };
  return {
    line: printer('line'),
    step: printer('step'),
    ok: printer('ok'),
    warning: printer('warning'),
    error: printer('error'),
    progress(total, unit) {
      bar = report.progress(total, unit);
      return bar;
    },
  };
}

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
