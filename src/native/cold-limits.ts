/** The lengths of the strings that can move to a tier. The generated bindings assert that the core agrees. */
export const MIN_COLD_LENGTH = 256;
export const MAX_COLD_LENGTH = 2 ** 20;
