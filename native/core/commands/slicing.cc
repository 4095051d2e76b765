#include "commands/slicing.h"

#include "keyspace/value.h"

namespace kvasir {

namespace {

// Copying this many bytes takes about as long as visiting one element.
constexpr size_t kBytesPerElement = 256;
constexpr size_t kSizeSamples = 5;

bool is_long_work(const Call& call, const Entry& e, size_t elements, size_t total) {
  if (!may_be_long(call, elements)) return false;
  const auto threshold = static_cast<size_t>(call.core.settings.slice_threshold);
  return elements >= threshold ||
         value_bytes(e, kSizeSamples) / total * elements / kBytesPerElement >= threshold;
}

class SearchedValue final : public KeyReader {
 public:
  explicit SearchedValue(const Entry& e) : entry_(e) {}
  [[nodiscard]] const Entry* source() const override { return &entry_; }
  bool delays_write(Slice key) override { return entry_.key() == key; }

 private:
  const Entry& entry_;
};

}  // namespace

void search_in(const Call& call, const Entry& e, size_t elements, size_t total,
               std::function<void(Reply&)> write) {
  Executor& executor = *call.core.executor;
  switch (is_long_work(call, e, elements, total) ? executor.request_query(call, e.key(), UINT64_MAX)
                                                 : Slicing::kWhole) {
    case Slicing::kWhole:
      return write(call.reply());
    case Slicing::kSliced:
      return executor.start_query(call, {std::make_shared<SearchedValue>(e), std::move(write)});
    case Slicing::kQueued:
      // The handler will run again and repeat the lookup.
      call.ks().stats.hits--;
  }
}

Slicing plan_work(const Call& call, const Entry& e, size_t elements, size_t total) {
  if (!is_long_work(call, e, elements, total)) return Slicing::kWhole;
  const Slicing how = call.core.executor->request_slices(call);
  // The handler will run again and repeat the lookup, which must not count as a second hit.
  const bool counted_hit = (call.command.flags & kCmdWrite) == 0 || call.command.db_args == DbArgs::kCopy;
  if (how == Slicing::kQueued && counted_hit) call.ks().stats.hits--;
  return how;
}

Slicing plan_whole_value(const Call& call, const Entry& e) {
  if (e.type() == Type::kString) return Slicing::kWhole;
  const size_t effort = value_ops(e.type())->walk_effort(e.collection());
  return plan_work(call, e, effort, effort);
}

void read_in_slices(const Call& call, const Entry& e, std::function<void(Reply&)> body) {
  call.core.executor->start_slices(call, {{.source = &e}, std::move(body)});
}

void edit_in_slices(const Call& call, KeyWriter& key, std::function<void(Collection&, Reply&)> body,
                    const Entry* source) {
  Keyspace& ks = call.ks();
  // A copy counts against its database's limit at once.
  const size_t charge = value_charge(source != nullptr ? *source : *key.entry());
  auto edit = [&ks, charge, c = key.defer_edit(charge), body = std::move(body)](Reply& reply) mutable {
    body(c, reply);
    ks.store_held_target(c, charge);
  };
  const KeyHold hold{.source = source, .target = key.entry(), .target_db = &ks.db(key.db().id())};
  call.core.executor->start_slices(call, {hold, std::move(edit)});
}

}  // namespace kvasir
