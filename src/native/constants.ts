/** Constants of the core that TypeScript needs too. The generated bindings do not compile unless the two agree. */

/** A node of a group has not run the command. */
export const NOT_SERVING_ERROR = 'MASTERDOWN This node of a group does not serve data. See INFO group.';
export const SEARCH_ABANDONED_ERROR = 'The query was cancelled because its connection was closed';
export const SEARCH_TIMEOUT_ERROR = 'Timeout limit was reached';
export const INDEX_CHANGED_ERROR = 'The index was changed or replaced while its documents were being deleted';
/** The most that the shards may send for one query. */
export const MAX_GATHERED_BYTES = 256 * 2 ** 20;
/** The spelling of the FLUSHDB that frees the old copy of a whole database after its move. */
export const SWEEP_COMMAND = 'fLUSHDB';
