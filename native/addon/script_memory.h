// Measures the JavaScript heap for the limits of scripts, without running JavaScript. All sizes are bytes.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "v8_isolate.h"

namespace kvasir {

class ScriptMemory {
 public:
  struct Limits {
    int64_t growth;  // of the heap during the run
    int64_t heap;
    int64_t system;
    bool uses_reserve;  // for a stored library, which was loaded before the data had filled the memory
  };
  struct Request {
    int64_t bytes = 0;
    int64_t outside = 0;  // only the system's memory limits these, such as the core's copies of a string
  };
  // The memory that one long built-in holds outside V8's statistics, as JSON.stringify does on Node 24. It is
  // estimated as the growth of the process that the heap does not explain.
  struct Scratch {
    int64_t bytes = 0;
    int64_t peak_heap = 0;  // V8 returns freed pages late, so its present size would explain too little
    std::optional<int64_t> last_reading;
  };
  // The memory of one run is the growth of the heap from its lowest reading, or its scratch if that is more.
  struct Run {
    int64_t baseline = INT64_MAX;
    int64_t growth = 0;
    int64_t arguments = 0;  // room for the function's copy of them, beyond Limits::growth
    int64_t collect_above = 0;
    Scratch scratch;
  };

  // heap_size_limit: as node:v8 reports it. If V8's statistics do not give the same value here, their layout
  // is not the known one, and a run's growth is that of the process.
  explicit ScriptMemory(size_t heap_size_limit);
  ~ScriptMemory();
  ScriptMemory(const ScriptMemory&) = delete;
  ScriptMemory& operator=(const ScriptMemory&) = delete;

  [[nodiscard]] bool reads_heap() const { return reads_heap_; }

  // For a run that is about to begin.
  [[nodiscard]] std::optional<int64_t> read_baseline() const;
  // Adds the growth since the last reading.
  void update_scratch(Scratch* scratch) const;

  // Why the run cannot go on and allocate more, or nullptr. Collects garbage before it refuses.
  const char* refusal(Run* run, const Limits& limits, Request request);

  // The size of the largest object since the last call. The first call starts the recording.
  size_t take_largest_allocation();
  // Whether an object of this size has been allocated, and may still be in use. If so, it is left for
  // take_largest_allocation().
  bool holds_new_object(size_t bytes);

 private:
  struct Usage {
    int64_t heap;
    int64_t total;  // with the typed arrays and long strings that V8 keeps outside its heap
  };
  [[nodiscard]] Usage usage() const;
  const char* measure(Run* run, const Limits& limits, Request request);
  int64_t system_room(const Limits& limits, int64_t in_use);
  void record_allocations();
  static void on_collection(void* isolate, int type, int flags, void* self);

  V8Isolate isolate_;
  bool reads_heap_;
  // The last reading of the free memory, plus the heap in use at that time.
  int64_t room_without_heap_ = INT64_MAX;
  bool recording_ = false;
  size_t new_large_objects_ = 0;
  size_t largest_allocation_ = 0;
};

}  // namespace kvasir
