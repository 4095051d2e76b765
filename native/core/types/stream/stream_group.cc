#include "types/stream/stream_group.h"

#include <algorithm>
#include <cstring>
#include <new>

#include "base/check.h"
#include "base/memory/alloc.h"
#include "base/threads/time_slice.h"
#include "types/stream/delivery_order.h"
#include "types/stream/group_walk.h"

namespace kvasir {

namespace {

constexpr size_t kPendingEntryCharge = 64;

size_t consumer_charge(const Consumer& c) { return sizeof c + 32 + c.name().size; }

}  // namespace

// ------------------------------------------------------------------ consumers

Consumer::Consumer(Slice name) : name_size_(static_cast<uint32_t>(name.size)) {
  if (name.size > 0) memcpy(reinterpret_cast<char*>(this + 1), name.data, name.size);
}

Consumer* Consumer::make(Slice name) { return new (mem_alloc(sizeof(Consumer) + name.size)) Consumer(name); }

void Consumer::destroy(Consumer* c) {
  c->~Consumer();
  mem_free(c);
}

// ------------------------------------------------------------------ groups

StreamGroup::StreamGroup(Slice name, const StreamId& last, int64_t read)
    : last_id(last), entries_read(read), name_size_(static_cast<uint32_t>(name.size)) {
  if (name.size > 0) memcpy(reinterpret_cast<char*>(this + 1), name.data, name.size);
}

StreamGroup::~StreamGroup() {
  for (Consumers::Place p = consumers_.first(); p; p.next()) Consumer::destroy(writable(p.key()));
  if (!has_delivery_order()) return;
  delivery_order_->~DeliveryOrder();
  mem_free(delivery_order_);
}

StreamGroup* StreamGroup::make(Slice name, const StreamId& last_id, int64_t entries_read) {
  return new (mem_alloc(sizeof(StreamGroup) + name.size)) StreamGroup(name, last_id, entries_read);
}

void StreamGroup::destroy(StreamGroup* g) {
  g->~StreamGroup();
  mem_free(g);
}

StreamGroup* StreamGroup::duplicate() const {
  StreamGroup* copy = make(name(), last_id, entries_read);
  for (Consumers::Place p = consumers_.first(); p; p.next()) {
    Consumer* c = copy->add_consumer(p.key()->name());
    c->seen_ms = p.key()->seen_ms;
    c->active_ms = p.key()->active_ms;
  }
  YieldPoints points;
  for (PendingEntries::Place p = pending_.first(); p; p.next()) {
    points.pass();
    Consumer* const owner = p.value().released() ? nullptr : copy->consumer(p.value().consumer->name());
    PendingEntry& entry = copy->assign(p.key(), owner);
    entry.delivered_ms = p.value().delivered_ms;
    entry.deliveries = p.value().deliveries;
  }
  copy->next_rank_ = next_rank_;
  return copy;
}

size_t StreamGroup::bytes(size_t samples) const {
  size_t measured = 0, seen = 0;
  for (Consumers::Place p = consumers_.first(); p && seen < samples; p.next(), seen++) {
    measured += p.key()->bytes();
  }
  if (seen > 0 && seen < consumers_.size()) {
    measured = static_cast<size_t>(static_cast<double>(measured) / static_cast<double>(seen) *
                                   static_cast<double>(consumers_.size()));
  }
  if (has_delivery_order()) measured += delivery_order_->bytes();
  return mem_usable(this) + pending_.bytes() + consumers_.bytes() + measured;
}

size_t StreamGroup::recount() const {
  size_t sum = sizeof *this + name().size + pending_.size() * kPendingEntryCharge;
  for (Consumers::Place p = consumers_.first(); p; p.next()) sum += consumer_charge(*p.key());
  return sum;
}

size_t StreamGroup::free_effort() const {
  // One allocation holds dozens of pending entries.
  return 1 + pending_.size() / 32 + consumers_.size();
}

const Consumer* StreamGroup::consumer(Slice name) const {
  const Consumers::Place p = consumers_.find(name);
  return p ? p.key() : nullptr;
}

Consumer* StreamGroup::add_consumer(Slice name) {
  if (consumer(name) != nullptr) return nullptr;
  Consumer* c = Consumer::make(name);
  consumers_.insert(c, {});
  book(consumer_charge(*c));
  return c;
}

void StreamGroup::remove_consumer(Consumer* c) {
  for (PendingIds::Place p = c->pending.first(); p; p.next()) {
    if (walks) walks.before_change(p.key(), pending_.find(p.key()).value());
    if (has_delivery_order()) delivery_order_->erase(p.key());
    pending_.erase(p.key());
  }
  book(0 - (consumer_charge(*c) + c->pending.size() * kPendingEntryCharge));
  consumers_.erase(c->name());
  Consumer::destroy(c);
}

PendingEntry& StreamGroup::assign(const StreamId& id, Consumer* c, bool* added) {
  bool is_new;
  PendingEntry& entry = pending_.mutable_value(pending_.insert(id, {0, 0, c}, &is_new));
  if (added != nullptr) *added = is_new;
  if (is_new) {
    walks.after_change(id);
    book(kPendingEntryCharge);
  } else {
    walks.before_change(id, entry);
    if (entry.consumer == c) return entry;
    if (!entry.released()) writable(entry.consumer)->pending.erase(id);
    entry.consumer = c;
  }
  if (c != nullptr) c->pending.insert(id, {});
  return entry;
}

PendingEntry& StreamGroup::release(const StreamId& id) {
  PendingEntry& entry = assign(id, nullptr);
  set_delivery_time(id, &entry, next_rank_++);
  return entry;
}

PendingEntry& StreamGroup::change(const StreamId& id) {
  const PendingEntries::Place place = pending_.find(id);
  CHECK(place);
  PendingEntry& entry = pending_.mutable_value(place);
  walks.before_change(id, entry);
  return entry;
}

bool StreamGroup::acknowledge(const StreamId& id) {
  const PendingEntries::Place p = pending_.find(id);
  if (!p) return false;
  walks.before_change(id, p.value());
  if (!p.value().released()) writable(p.value().consumer)->pending.erase(id);
  if (has_delivery_order()) delivery_order_->erase(id);
  pending_.erase(id);
  book(0 - kPendingEntryCharge);
  return true;
}

const DeliveryOrder& StreamGroup::delivery_order() {
  if (!has_delivery_order()) {
    delivery_order_ = new (mem_alloc(sizeof(DeliveryOrder))) DeliveryOrder();
    for (PendingEntries::Place p = pending_.first(); p; p.next())
      delivery_order_->set(p.key(), p.value().delivered_ms);
  }
  return *delivery_order_;
}

void StreamGroup::set_delivery_time(const StreamId& id, PendingEntry* entry, int64_t delivered_ms) {
  entry->delivered_ms = delivered_ms;
  if (has_delivery_order()) delivery_order_->set(id, delivered_ms);
}

bool StreamGroup::load_pending(const StreamId& id, int64_t delivered_ms, uint64_t deliveries) {
  bool is_new;
  pending_.insert(id, {delivered_ms, deliveries, nullptr}, &is_new);
  if (is_new) book(kPendingEntryCharge);
  return is_new;
}

void StreamGroup::load_owner(const PendingEntries::Place& place, Consumer* c) {
  CHECK(place.value().consumer == nullptr);
  pending_.mutable_value(place).consumer = c;
  c->pending.insert(place.key(), {});
}

size_t StreamGroup::count_released() const {
  size_t owned = 0;
  for (Consumers::Place p = consumers_.first(); p; p.next()) owned += p.key()->pending.size();
  return pending_.size() - owned;
}

}  // namespace kvasir
