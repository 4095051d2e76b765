// Three threads for the whole process, for work that is not urgent and must not block the event loop. Each is
// started by its first job.
//
// A thread's jobs run in submission order and must not touch data that the event loop owns.
#pragma once

#include <functional>

namespace kvasir {

// For freeing large objects or collapsing huge pages. Eviction may wait for this thread, so the job must not
// block on I/O.
void run_in_background(std::function<void()> job);
// For jobs that a stalled disk can block.
void run_on_disk_thread(std::function<void()> job);
// For the spill files of snapshots. `ahead`: the job overtakes those that
// are queued.
void run_on_spill_thread(std::function<void()> job, bool ahead = false);
// Blocks until nothing is left to do (orderly shutdown, tests).
void background_drain();

}  // namespace kvasir
