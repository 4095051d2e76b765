/** What the helpers of the tests throw, for `toThrow`. None of these matches a timeout. */

/** The server has closed or reset the connection. */
export const CLOSED = /^connection closed|^write after end|ECONNRESET|EPIPE/;
/** With TLS 1.3, a client learns only after its handshake that its certificate was refused. */
export const TLS_REFUSED = /alert|^connection closed|^write after end|ECONNRESET|EPIPE/;
/** A server has exited before it was ready. */
export const NO_START = /^exited before it logged/;
