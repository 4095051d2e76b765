/** A server cannot start, continue or stop. `code` is a system error name such as EADDRINUSE, or ERR_KVASIR_*. */
export class ServerError extends Error {
  override name = 'ServerError';

  constructor(
    readonly code: string,
    message: string,
    options?: ErrorOptions,
  ) {
    super(message, options);
  }
}
