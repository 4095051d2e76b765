#include "base/memory/memory_account.h"

namespace kvasir {

namespace {
// The initial-exec TLS model avoids a call of __tls_get_addr per access. musl refuses to load a library that
// uses it.
#if defined(__GLIBC__)
[[gnu::tls_model("initial-exec")]]
#endif
thread_local MemoryAccount* current_account = nullptr;
}  // namespace

std::shared_ptr<MemoryAccount> MemoryAccount::create() {
  return std::shared_ptr<MemoryAccount>(new MemoryAccount(alloc_detail::acquire_heap()));
}

// Never destroyed: other threads may free memory while the process exits.
[[gnu::noinline]] MemoryAccount& MemoryAccount::process_default() {
  static const auto* const account = new std::shared_ptr<MemoryAccount>(new MemoryAccount(nullptr));
  return **account;
}

MemoryAccount& MemoryAccount::current() {
  return current_account != nullptr ? *current_account : process_default();
}

AccountScope::AccountScope(MemoryAccount& account, Thread thread) : outer_(&MemoryAccount::current()) {
  if (outer_ == &account) return;
  selected_ = account.shared_from_this();
  current_account = &account;
  outer_heap_ = alloc_detail::exchange_heap(thread == Thread::kEventLoop ? account.heap : nullptr);
}

AccountScope::~AccountScope() {
  if (selected_ == nullptr) return;
  current_account = outer_;
  alloc_detail::exchange_heap(outer_heap_);
}

}  // namespace kvasir
