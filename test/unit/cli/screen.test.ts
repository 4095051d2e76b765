/** Output to a terminal and to a file. */
import { describe, expect, test } from 'vitest';
import { Report, type Screen } from '../../../src/cli/report.js';

function screen(columns: number | null, answer: string | null = null) {
  const written: string[] = [];
  const fake: Screen = {
    out: (text) => written.push(text),
    err: (text) => written.push(`err: ${text}`),
    columns: () => columns,
    ask: async (question) => {
      written.push(question);
      return answer;
    },
  };
  return { report: new Report(fake), written };
}

/** The visible text of the cursor's line. */
function lastLine(written: readonly string[]): string {
  return written.join('').split('\n').at(-1)!.split('\r\u001b[K').at(-1)!;
}

describe('a file', () => {
  test('gets one line per 10% of progress, and no notes in between', () => {
    const { report, written } = screen(null);
    const progress = report.progress(40, 'slots');
    progress.line('Moving');
    for (let i = 0; i < 11; i++) {
      progress.note(`key ${i}`);
      progress.advance(1);
    }
    progress.advance(29);
    progress.end();
    expect(written).toEqual([
      'Moving\n',
      '10% (4 of 40 slots)\n',
      '20% (8 of 40 slots)\n',
      '100% (40 of 40 slots)\n',
    ]);
  });

  test('gets no colours', () => {
    const { report, written } = screen(null);
    report.ok('good');
    report.error('bad');
    report.warning('odd');
    report.step('next');
    expect(written).toEqual(['[OK] good\n', '[ERR] bad\n', '[WARNING] odd\n', '>>> next\n']);
  });
});

describe('a terminal', () => {
  test('has a bar that grows in its place, below the lines', () => {
    const { report, written } = screen(70);
    const progress = report.progress(4, 'slots');
    progress.line('Moving');
    expect(lastLine(written)).toBe('[--------------------] 0/4 slots ');
    progress.advance(1);
    progress.note('snapshotting');
    expect(lastLine(written)).toBe('[#####---------------] 1/4 slots snapshotting');
    progress.advance(3);
    expect(lastLine(written)).toBe('[####################] 4/4 slots snapshotting');
    progress.end();
    expect(lastLine(written)).toBe('');
    expect(written.join('').split('\n')).toHaveLength(2);
  });

  test('never gets a line wider than the terminal', () => {
    const { report, written } = screen(30);
    report.progress(100, 'slots').note('x'.repeat(100));
    expect(lastLine(written)).toHaveLength(29);
  });

  test('has colours', () => {
    const { report, written } = screen(80);
    report.error('bad');
    expect(written).toEqual(['\u001b[31m[ERR] bad\u001b[0m\n']);
  });
});

test.each([
  ['yes', true],
  [' YES \r', true],
  ['y', false],
  ['', false],
  [null, false],
])('the answer %j to a question', async (answer, agreed) => {
  const { report, written } = screen(null, answer);
  expect(await report.confirm('Do it?')).toBe(agreed);
  expect(written[0]).toBe("Do it? (type 'yes' to continue): ");
  expect(written.includes('Nothing was changed.\n')).toBe(!agreed);
});
