/** The result of ClusterBinding.indexVersion() is a count of changes and then a digest, each of so many digits. */
export const COUNTER_DIGITS = 16;
