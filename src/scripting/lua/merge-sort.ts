/**
 * Bottom-up merge sort (Knuth's "straight two-way merge"): merges runs of 1, 2, 4, ... elements between two arrays.
 *
 * It is stable, makes O(n log n) comparisons for every input, and returns a permutation of the input even if `less` is
 * inconsistent. Array.prototype.sort would need a three-way result, which takes two calls of a Lua comparator.
 *
 * `values` is used as scratch space.
 */
export function mergeSort<T>(values: T[], less: (a: T, b: T) => boolean): T[] {
  const { length } = values;
  let source = values;
  let target = values.slice();
  for (let width = 1; width < length; width *= 2) {
    for (let start = 0; start < length; start += 2 * width) {
      const middle = Math.min(start + width, length);
      const end = Math.min(middle + width, length);
      let left = start;
      let right = middle;
      let out = start;
      while (left < middle && right < end)
        target[out++] = less(source[right]!, source[left]!) ? source[right++]! : source[left++]!;
      while (left < middle) target[out++] = source[left++]!;
      while (right < end) target[out++] = source[right++]!;
    }
    [source, target] = [target, source];
  }
  return source;
}
