// Stack traces for crash reports.
#pragma once

namespace kvasir {

// Loads the unwinder, which a signal handler must not do.
void prepare_stack_trace();
// Writes one line for each frame of the calling thread. Does not allocate.
void write_stack_trace(int fd);

}  // namespace kvasir
