#include "v8_isolate.h"

#include <dlfcn.h>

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

void V8Isolate::request_interrupt(void (*callback)(void*, void*)) const {
  static const IsolateMethod<decltype(callback), void*> method(
      "_ZN2v87Isolate16RequestInterruptEPFvPS0_PvES2_");
  method(isolate_, callback, nullptr);
}

void V8Isolate::terminate_execution() const {
  static const IsolateMethod<> method("_ZN2v87Isolate18TerminateExecutionEv");
  method(isolate_);
}

void V8Isolate::cancel_termination() const {
  static const IsolateMethod<> method("_ZN2v87Isolate24CancelTerminateExecutionEv");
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
  // The bits of v8::GCType for a scavenge, a minor and a major mark-sweep.
  constexpr int kPauses = 1 | 2 | 4;
  static const IsolateMethod<CollectionCallback, int> add_prologue(
      "_ZN2v87Isolate21AddGCPrologueCallbackEPFvPS0_NS_6GCTypeENS_15GCCallbackFlagsEES2_");
  static const IsolateMethod<CollectionCallback, int> add_epilogue(
      "_ZN2v87Isolate21AddGCEpilogueCallbackEPFvPS0_NS_6GCTypeENS_15GCCallbackFlagsEES2_");
  add_prologue(isolate_, before, kPauses);
  add_epilogue(isolate_, after, kPauses);
}

void V8Isolate::set_oom_handler(OomHandler handler) const {
  static const IsolateMethod<OomHandler> method(
      "_ZN2v87Isolate18SetOOMErrorHandlerEPFvPKcRKNS_10OOMDetailsEE");
  method(isolate_, handler);
}

void V8Isolate::shrink_heap() const {
  constexpr int kModeratePressure = 1;
  static const IsolateMethod<int> method(
      "_ZN2v87Isolate26MemoryPressureNotificationENS_19MemoryPressureLevelE");
  method(isolate_, kModeratePressure);
}

}  // namespace kvasir
