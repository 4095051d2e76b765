#include "state/clients/client_memory.h"

#include <algorithm>
#include <bit>
#include <limits>

#include "base/check.h"
#include "state/clients/client.h"

namespace kvasir {

namespace {
// A lower limit would evict every client, even one that tries to raise it.
constexpr size_t kMinClientMemoryLimit = size_t{128} * 1024;

ClientGroup group_of(const Client& c) {
  if (c.flags.primary) return ClientGroup::kPrimary;
  if (c.flags.slot_export) return ClientGroup::kSlotExport;
  if (c.flags.replica) return ClientGroup::kReplica;
  return c.flags.slot_import ? ClientGroup::kSlotImport : ClientGroup::kNormal;
}
}  // namespace

size_t client_memory_limit(int64_t maxmemory_clients, int64_t maxmemory) {
  if (maxmemory_clients == 0) return 0;
  if (maxmemory_clients > 0) return std::max(static_cast<size_t>(maxmemory_clients), kMinClientMemoryLimit);
  if (maxmemory <= 0) return std::numeric_limits<size_t>::max();
  const double share = static_cast<double>(maxmemory) * -static_cast<double>(maxmemory_clients) / 100;
  return std::max(static_cast<size_t>(share), kMinClientMemoryLimit);
}

void ClientMemory::update(Client& c) {
  if (c.flags.close_asap) return;
  ClientAccount& a = c.account;
  const size_t bytes = c.memory();
  sums_[static_cast<size_t>(a.group)] -= a.bytes;
  a.group = group_of(c);
  sums_[static_cast<size_t>(a.group)] += bytes;
  if (a.unauthenticated) unauthenticated_ -= a.bytes;
  a.unauthenticated = !c.flags.authenticated;
  if (a.unauthenticated) unauthenticated_ += bytes;
  a.bytes = bytes;
  const int list = c.evictable() ? static_cast<int>(std::bit_width(bytes)) - 1 : -1;
  if (list == a.list) return;
  unlink(c);
  if (list >= 0) link(c, list);
}

void ClientMemory::forget(Client& c) {
  unlink(c);
  sums_[static_cast<size_t>(c.account.group)] -= c.account.bytes;
  if (c.account.unauthenticated) unauthenticated_ -= c.account.bytes;
  c.account.bytes = 0;
}

void ClientMemory::verify(const std::map<uint64_t, Client*>& clients) const {
  std::array<size_t, kGroups> sums{};
  size_t unauthenticated = 0, evictable = 0, listed = 0;
  for (const auto& [id, c] : clients) {
    const ClientAccount& a = c->account;
    sums[static_cast<size_t>(a.group)] += a.bytes;
    if (a.unauthenticated) unauthenticated += a.bytes;
    if (a.list >= 0) evictable++;
  }
  for (const List& list : lists_) {
    for (const Client* c = list.first; c != nullptr; c = c->account.after) listed++;
  }
  CHECK(sums == sums_);
  CHECK(unauthenticated == unauthenticated_);
  CHECK(listed == evictable);
}

size_t ClientMemory::limited_bytes() const {
  return bytes(ClientGroup::kNormal) + bytes(ClientGroup::kSlotImport);
}

Client* ClientMemory::largest() const {
  return filled_ == 0 ? nullptr : lists_[static_cast<size_t>(std::bit_width(filled_)) - 1].first;
}

void ClientMemory::link(Client& c, int list) {
  List& l = lists_[static_cast<size_t>(list)];
  c.account.list = static_cast<int8_t>(list);
  c.account.before = l.last;
  c.account.after = nullptr;
  (l.last != nullptr ? l.last->account.after : l.first) = &c;
  l.last = &c;
  filled_ |= 1ULL << list;
}

void ClientMemory::unlink(Client& c) {
  ClientAccount& a = c.account;
  if (a.list < 0) return;
  List& l = lists_[static_cast<uint8_t>(a.list)];
  (a.before != nullptr ? a.before->account.after : l.first) = a.after;
  (a.after != nullptr ? a.after->account.before : l.last) = a.before;
  if (l.first == nullptr) filled_ &= ~(1ULL << a.list);
  a.list = -1;
  a.before = a.after = nullptr;
}

}  // namespace kvasir
