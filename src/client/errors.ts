/** An expected failure of a tool. The programs print its message and exit with code 1. */
export class ToolError extends Error {}

/** A node's error reply, or the reason why it did not reply. */
export class NodeError extends ToolError {
  constructor(
    /** host:port */
    readonly node: string,
    readonly detail: string,
  ) {
    super(`${node}: ${detail}`);
  }
}

/** The connection was closed or reset, as opposed to a timeout or an invalid reply. */
export class ConnectionLostError extends NodeError {}

/** An announced address leads to another server than the announced one. */
export class WrongNodeError extends NodeError {
  constructor(node: string, id?: string) {
    super(node, `another node answers there${id === undefined ? '' : `: ${id.slice(0, 8)}`}`);
  }
}

/** A node's error reply. `code` is the first word of that reply, such as OOM. */
export class RefusalError extends NodeError {
  constructor(
    node: string,
    detail: string,
    readonly reply: { readonly code: string; readonly message: string },
  ) {
    super(node, detail);
  }

  get code(): string {
    return this.reply.code;
  }
}
