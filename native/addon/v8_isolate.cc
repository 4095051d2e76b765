#include "v8_isolate.h"

#include <dlfcn.h>

#include <array>
#include <cstddef>

namespace kvasir {

namespace {

// A member function of v8::Isolate that returns nothing.
template <class... Args>
class IsolateMethod {
 public:
  explicit IsolateMethod(const char* symbol)
      : function_(reinterpret_cast<void (*)(void*, Args...)>(dlsym(RTLD_DEFAULT, symbol))) {}
  void operator()(void* isolate, Args... args) const {
    if (function_ != nullptr && isolate != nullptr) function_(isolate, args...);
  }

 private:
  void (*function_)(void*, Args...);
};

constexpr const char* kRequestInterrupt = "_ZN2v87Isolate16RequestInterruptEPFvPS0_PvES2_";
constexpr const char* kTerminateExecution = "_ZN2v87Isolate18TerminateExecutionEv";
constexpr const char* kCancelTermination = "_ZN2v87Isolate24CancelTerminateExecutionEv";
// The bits of v8::GCType for a scavenge, a minor and a major mark-sweep.
constexpr int kCollectionPauses = 1 | 2 | 4;

// An output parameter of V8, with room for the fields that follow the known ones.
template <class Known>
struct PaddedOutput {
  Known known{};
  std::array<size_t, 64> rest{};
};

enum class MemoryPressure : int { kModerate = 1, kCritical = 2 };

void notify_memory_pressure(void* isolate, MemoryPressure level) {
  static const IsolateMethod<MemoryPressure> method(
      "_ZN2v87Isolate26MemoryPressureNotificationENS_19MemoryPressureLevelE");
  method(isolate, level);
}

size_t raise_heap_limit(void* isolate, size_t current_limit, size_t /*initial_limit*/) {
  static const IsolateMethod<double> restore_below("_ZN2v87Isolate36AutomaticallyRestoreInitialHeapLimitEd");
  restore_below(isolate, 0.5);
  // V8 calls this once per failed allocation, so the increase must fit its largest object, which takes 1 GB.
  return current_limit + (size_t{1280} << 20);
}

using HeapLimitCallback = decltype(&raise_heap_limit);

// Counts nested begin_heap_growth() calls, because V8 aborts if its heap limit callback is added twice.
thread_local int heap_growth_depth = 0;

}  // namespace

V8Isolate::V8Isolate() {
  static const auto current =
      reinterpret_cast<void* (*)()>(dlsym(RTLD_DEFAULT, "_ZN2v87Isolate10GetCurrentEv"));
  if (current != nullptr) isolate_ = current();
}

void V8Isolate::set_stack_limit(uintptr_t address) const {
  static const IsolateMethod<uintptr_t> method("_ZN2v87Isolate13SetStackLimitEm");
  method(isolate_, address);
}

bool V8Isolate::can_interrupt() const {
  static const bool has_functions = dlsym(RTLD_DEFAULT, kRequestInterrupt) != nullptr &&
                                    dlsym(RTLD_DEFAULT, kTerminateExecution) != nullptr &&
                                    dlsym(RTLD_DEFAULT, kCancelTermination) != nullptr;
  return has_functions && isolate_ != nullptr;
}

void V8Isolate::request_interrupt(void (*callback)(void*, void*)) const {
  static const IsolateMethod<decltype(callback), void*> method(kRequestInterrupt);
  method(isolate_, callback, nullptr);
}

void V8Isolate::terminate_execution() const {
  static const IsolateMethod<> method(kTerminateExecution);
  method(isolate_);
}

void V8Isolate::cancel_termination() const {
  static const IsolateMethod<> method(kCancelTermination);
  method(isolate_);
}

void V8Isolate::begin_heap_growth() const {
  static const IsolateMethod<HeapLimitCallback, void*> method(
      "_ZN2v87Isolate24AddNearHeapLimitCallbackEPFmPvmmES1_");
  if (heap_growth_depth++ == 0) method(isolate_, raise_heap_limit, isolate_);
}

void V8Isolate::end_heap_growth() const {
  static const IsolateMethod<HeapLimitCallback, size_t> method(
      "_ZN2v87Isolate27RemoveNearHeapLimitCallbackEPFmPvmmEm");
  if (--heap_growth_depth == 0) method(isolate_, raise_heap_limit, 0);
}

void V8Isolate::on_collection(CollectionCallback before, CollectionCallback after) const {
  static const IsolateMethod<CollectionCallback, int> add_prologue(
      "_ZN2v87Isolate21AddGCPrologueCallbackEPFvPS0_NS_6GCTypeENS_15GCCallbackFlagsEES2_");
  static const IsolateMethod<CollectionCallback, int> add_epilogue(
      "_ZN2v87Isolate21AddGCEpilogueCallbackEPFvPS0_NS_6GCTypeENS_15GCCallbackFlagsEES2_");
  add_prologue(isolate_, before, kCollectionPauses);
  add_epilogue(isolate_, after, kCollectionPauses);
}

void V8Isolate::add_collection_observer(CollectionObserver observer, void* data) const {
  static const IsolateMethod<CollectionObserver, void*, int> add_prologue(
      "_ZN2v87Isolate21AddGCPrologueCallbackEPFvPS0_NS_6GCTypeENS_15GCCallbackFlagsEPvES4_S2_");
  static const IsolateMethod<CollectionObserver, void*, int> add_epilogue(
      "_ZN2v87Isolate21AddGCEpilogueCallbackEPFvPS0_NS_6GCTypeENS_15GCCallbackFlagsEPvES4_S2_");
  add_prologue(isolate_, observer, data, kCollectionPauses);
  add_epilogue(isolate_, observer, data, kCollectionPauses);
}

void V8Isolate::remove_collection_observer(CollectionObserver observer, void* data) const {
  static const IsolateMethod<CollectionObserver, void*> remove_prologue(
      "_ZN2v87Isolate24RemoveGCPrologueCallbackEPFvPS0_NS_6GCTypeENS_15GCCallbackFlagsEPvES4_");
  static const IsolateMethod<CollectionObserver, void*> remove_epilogue(
      "_ZN2v87Isolate24RemoveGCEpilogueCallbackEPFvPS0_NS_6GCTypeENS_15GCCallbackFlagsEPvES4_");
  remove_prologue(isolate_, observer, data);
  remove_epilogue(isolate_, observer, data);
}

void V8Isolate::set_oom_handler(OomHandler handler) const {
  static const IsolateMethod<OomHandler> method(
      "_ZN2v87Isolate18SetOOMErrorHandlerEPFvPKcRKNS_10OOMDetailsEE");
  method(isolate_, handler);
}

void V8Isolate::shrink_heap() const { notify_memory_pressure(isolate_, MemoryPressure::kModerate); }

void V8Isolate::collect_garbage() const { notify_memory_pressure(isolate_, MemoryPressure::kCritical); }

V8Isolate::HeapStatistics V8Isolate::heap_statistics() const {
  static const IsolateMethod<void*> method("_ZN2v87Isolate17GetHeapStatisticsEPNS_14HeapStatisticsE");
  PaddedOutput<HeapStatistics> output;
  method(isolate_, &output);
  return output.known;
}

size_t V8Isolate::space_used(std::string_view name) const {
  struct Space {
    const char* name;
    size_t size, used_size;
  };
  static const auto read_space = reinterpret_cast<bool (*)(void*, void*, size_t)>(
      dlsym(RTLD_DEFAULT, "_ZN2v87Isolate22GetHeapSpaceStatisticsEPNS_19HeapSpaceStatisticsEm"));
  if (read_space == nullptr || isolate_ == nullptr) return 0;
  PaddedOutput<Space> output;
  for (size_t i = 0; read_space(isolate_, &output, i); i++) {
    if (name == output.known.name) return output.known.used_size;
  }
  return 0;
}

}  // namespace kvasir
