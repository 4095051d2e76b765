/** Prints one line at the end of a run, about the tests that this machine could not run. */
import type { Reporter, TestModule, Vitest } from 'vitest/node';

export default class SkipReporter implements Reporter {
  #vitest!: Vitest;

  onInit(vitest: Vitest): void {
    this.#vitest = vitest;
  }

  onTestRunEnd(modules: readonly TestModule[]): void {
    // Vitest also marks the tests that -t leaves out as skipped. It matches -t against names joined by spaces.
    const pattern = this.#vitest.getGlobalTestNamePattern();
    const count = modules
      .flatMap((module) => [...module.children.allTests('skipped')])
      .filter((test) => pattern?.test(test.fullName.replaceAll(' > ', ' ')) ?? true).length;
    if (count === 0) return;
    this.#vitest.logger.log(
      `Skipped ${count} ${count === 1 ? 'test' : 'tests'}. To run all, install the programs with ` +
        "'.ci/run packages build valkey redis'; a few also need root, IPv6 or Multipath TCP.",
    );
  }
}
