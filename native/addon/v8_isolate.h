// The functions of v8::Isolate that Node-API lacks. They are looked up by name in the Node binary, so that
// one build runs on every Node version; their signatures have not changed since Node 20. If Node lacks a
// function, the method that wraps it does nothing.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

namespace kvasir {

class V8Isolate {
 public:
  // The isolate of the calling thread.
  V8Isolate();

  void set_stack_limit(uintptr_t address) const;

  // Whether Node has the next three functions.
  [[nodiscard]] bool can_interrupt() const;
  // Runs `callback` on the isolate's thread at the next function entry, loop iteration or regular expression
  // backtrack. May be called on any thread. The callback must not run JavaScript.
  void request_interrupt(void (*callback)(void* isolate, void* data)) const;
  // Unwinds all JavaScript frames up to the next native caller, without running `catch` or `finally`.
  void terminate_execution() const;
  void cancel_termination() const;

  // Until the matching end_heap_growth(), a full heap raises V8's limit instead of aborting the process. The
  // original limit returns when the heap has shrunk. Calls may nest.
  void begin_heap_growth() const;
  void end_heap_growth() const;

  // Starts an incremental collection that also compacts the heap and shrinks the young generation.
  void shrink_heap() const;
  // Runs a full collection. V8 allows this request while JavaScript is running.
  void collect_garbage() const;

  // The first fields of v8::HeapStatistics. V8 does not promise their order, so check one before use.
  struct HeapStatistics {
    size_t total_heap_size, total_heap_size_executable, total_physical_size, total_available_size;
    size_t used_heap_size, heap_size_limit, malloced_memory, external_memory;
  };
  [[nodiscard]] HeapStatistics heap_statistics() const;
  // The bytes in use in a space of the heap, or 0 if there is none of that name.
  [[nodiscard]] size_t space_used(std::string_view name) const;

  // Has V8 call `before` and `after` around each pause for a minor or major collection. `before` runs before
  // V8 waits for its other threads.
  using CollectionCallback = void (*)(void* isolate, int type, int flags);
  void on_collection(CollectionCallback before, CollectionCallback after) const;
  // The same, with one function for both moments.
  using CollectionObserver = void (*)(void* isolate, int type, int flags, void* data);
  void add_collection_observer(CollectionObserver observer, void* data) const;
  void remove_collection_observer(CollectionObserver observer, void* data) const;

  // Replaces the function that V8 calls before it aborts for lack of memory. `details` is v8::OOMDetails.
  using OomHandler = void (*)(const char* location, const void* details);
  void set_oom_handler(OomHandler handler) const;

 private:
  void* isolate_ = nullptr;
};

class HeapGrowthScope {
 public:
  HeapGrowthScope() { isolate_.begin_heap_growth(); }
  ~HeapGrowthScope() { isolate_.end_heap_growth(); }
  HeapGrowthScope(const HeapGrowthScope&) = delete;
  HeapGrowthScope& operator=(const HeapGrowthScope&) = delete;

 private:
  V8Isolate isolate_;
};

}  // namespace kvasir
