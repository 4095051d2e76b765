// Stack traces for crash reports.
#pragma once

namespace kvasir {

// Loads the unwinder and the symbol table, which a signal handler must not do.
void prepare_stack_trace();
// Writes one line for each frame of the calling thread. Does not allocate.
void write_stack_trace(int fd);

}  // namespace kvasir
