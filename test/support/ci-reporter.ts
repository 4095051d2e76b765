/** Prints the lines that .ci/run reads: one for each skipped test, then the totals. */
import type { Reporter, TestModule } from 'vitest/node';

export default class CiReporter implements Reporter {
  onTestRunEnd(modules: readonly TestModule[]): void {
    const tests = (state: 'passed' | 'failed' | 'skipped') =>
      modules.flatMap((module) => [...module.children.allTests(state)]);
    for (const test of tests('skipped'))
      console.log(`skipped: ${test.module.relativeModuleId} > ${test.fullName}`);
    console.log(`${tests('passed').length} passed, ${tests('failed').length} failed`);
  }
}
