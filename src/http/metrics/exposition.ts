/** Writes Prometheus's text format. The server has aggregated the values already, so nothing is kept between scrapes. */
import { toUtf8 } from '../../base/bytes.js';

export type MetricType = 'counter' | 'gauge' | 'histogram' | 'summary';

/** The values are byte strings in latin1. */
export type Labels = Readonly<Record<string, string | undefined>>;

/** Adds a sample, unless the value is missing. `suffix` is for the parts of histograms and summaries. */
export type AddSample = (value: number | string | null | undefined, labels?: Labels, suffix?: string) => void;

function escapeLabel(bytes: string): string {
  if (/^[\w.|+-]*$/.test(bytes)) return bytes;
  return toUtf8(bytes).replace(/["\\]/g, '\\$&').replaceAll('\n', '\\n');
}

function formatLabels(labels: Labels): string {
  const pairs = Object.keys(labels).map((name) => `${name}="${escapeLabel(labels[name] ?? '')}"`);
  return `{${pairs.join(',')}}`;
}

export class Exposition {
  readonly #families: { header: string; samples: Map<string, number> }[] = [];

  /** A family without samples is left out. Of samples with equal labels, the last one counts. */
  family(name: string, type: MetricType, help: string): AddSample {
    const samples = new Map<string, number>();
    this.#families.push({ header: `# HELP ${name} ${help}\n# TYPE ${name} ${type}\n`, samples });
    return (value, labels, suffix = '') => {
      const number = Number(value ?? Number.NaN);
      if (Number.isFinite(number)) samples.set(name + suffix + (labels ? formatLabels(labels) : ''), number);
    };
  }

  gauge(name: string, help: string): AddSample {
    return this.family(name, 'gauge', help);
  }

  counter(name: string, help: string): AddSample {
    return this.family(name, 'counter', help);
  }

  toString(): string {
    let text = '';
    for (const { header, samples } of this.#families) {
      if (samples.size > 0) text += header;
      for (const [series, value] of samples) text += `${series} ${value}\n`;
    }
    return text;
  }
}
