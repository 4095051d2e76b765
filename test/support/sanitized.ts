/**
 * True under `npm run test:checked`. The addon then allocates with the sanitizer's malloc, which delays the
 * reuse of freed memory, and the process has terabytes of address space mapped. UndefinedBehaviorSanitizer
 * opens a pipe to check an object's type, and reports a false error if no file descriptor is free.
 */
export const SANITIZED = process.env.KVASIR_SANITIZED === '1';
