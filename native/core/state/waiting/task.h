// A command whose result comes later: MIGRATE, or a TypeScript handler that returns a promise. Its handler
// calls Call::start_task() and returns without a reply; its client waits while other clients go on. After
// Waits::answer() the handler runs again and finds the answer in the client's task.
//
// The work goes on if the client disconnects; the answer is then dropped.
#pragma once

#include <cstdint>
#include <string>

namespace kvasir {

struct Task {
  uint64_t id = 0;
  uint64_t run_ns = 0;  // time spent in the command so far
  std::string answer;   // in a form that the command defines
};

}  // namespace kvasir
