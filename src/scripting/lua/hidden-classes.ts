/**
 * A full garbage collection that finds no instance of a class drops its hidden class, and with it all optimized code that uses it.
 * Between two scripts that is true of every helper object, so each such class keeps one instance alive.
 */
const instances: object[] = [];

export function keepHiddenClasses(...samples: object[]): void {
  instances.push(...samples);
}
