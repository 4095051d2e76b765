#include "commands/generic/keys_walk.h"

#include <limits>
#include <memory>
#include <string>

#include "base/strings/glob.h"
#include "base/threads/time_slice.h"

namespace kvasir {

namespace {

class KeyLister final : public SnapshotTarget {
 public:
  KeyLister(const Call& call, Slice pattern)
      : db_(call.client.db),
        pattern_(pattern.str()),
        all_(pattern == Slice("*")),
        expired_before_ms_(call.ks().ignore_expiry ? std::numeric_limits<int64_t>::min() : call.ks().now_ms) {
  }

  // Sets the reply that receives the keys. From now on, a key that has not been listed yet is added to the
  // reply just before any write changes that key.
  void write_to(Reply* reply) {
    reply_ = reply;
    length_ = reply->begin_aggregate();
  }
  void run() {
    TimeSlice& slice = *TimeSlice::current();
    while (!reply_->muted && walk->step(slice.until_us())) slice.yield_if_due();
    walk.reset();
    end();
  }

  std::unique_ptr<SnapshotWalk> walk;

 private:
  [[nodiscard]] bool wants_database(int db) const override { return db == db_; }
  [[nodiscard]] bool wants_values() const override { return false; }
  void begin(std::span<const Size> /*databases*/) override {}
  bool entry(int /*db*/, int /*slot*/, const Entry& e) override {
    const bool expired = e.expire_ms() != kNoExpiry && e.expire_ms() < expired_before_ms_;
    if (!expired && (all_ || glob_match(pattern_, e.key()))) {
      reply_->bulk(e.key());
      count_++;
    }
    return true;
  }
  void end() override { reply_->end_array(length_, count_); }

  const int db_;
  const std::string pattern_;
  const bool all_;
  const int64_t expired_before_ms_;
  Reply* reply_ = nullptr;
  Output::Mark length_{};
  int64_t count_ = 0;
};

}  // namespace

bool list_keys_in_slices(const Call& call, Slice pattern, int slot) {
  const Database& db = call.db();
  const size_t keys = slot < 0 ? db.size() : db.slot(slot) == nullptr ? 0 : db.slot(slot)->keys.size();
  const auto threshold = static_cast<size_t>(call.core.settings.slice_threshold);
  if (threshold == 0 || keys < threshold) return false;
  const Slicing how = call.core.executor->request_slices(call);
  if (how != Slicing::kSliced) return how == Slicing::kQueued;
  const auto lister = std::make_shared<KeyLister>(call, pattern);
  lister->walk =
      call.ks().start_walk(lister.get(), [&](int s) { return (slot < 0 || s == slot) && !db.hidden(s); });
  if (lister->walk == nullptr) return false;
  lister->write_to(&call.core.executor->start_slices(call, {{}, [lister](Reply&) { lister->run(); }}));
  return true;
}

}  // namespace kvasir
