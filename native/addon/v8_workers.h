// The priority of V8's worker threads, which optimize JavaScript and help the garbage collector.
//
// A worker that shares the main thread's core preempts it for milliseconds at a time. So while scripts run,
// the workers are demoted to SCHED_BATCH with nice 19 and use the time that the main thread leaves. They
// get their priority back
// - during a collection, because the main thread then waits for them, including those that are compiling;
// - while the main thread is saturated, because its code would otherwise stay unoptimized.
#pragma once

#include <vector>

namespace kvasir {

// Call once, on the main thread of the standalone server, before any script runs. Returns false and has no
// effect if the process could not restore the priority: that takes root, or an RLIMIT_NICE of 20.
bool manage_v8_workers(const std::vector<int>& thread_ids);

// Demotes or restores the workers. Called by the script watchdog's thread at each of its intervals, and with
// false before that thread goes idle.
void update_v8_workers(bool scripts_running);

}  // namespace kvasir
