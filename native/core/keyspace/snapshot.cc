#include "keyspace/snapshot.h"

#include <utility>

#include "base/clock.h"
#include "dict/scan_ahead.h"
#include "keyspace/lazyfree.h"
#include "keyspace/value.h"

namespace kvasir {

namespace {

// Chains between two looks at the clock.
constexpr unsigned kChainsPerLook = 16;

}  // namespace

SnapshotWalk::~SnapshotWalk() {
  Snapshots::Walk& w = owner_->walks_[index_];
  w.target = nullptr;
  while (!w.open.empty()) owner_->close_first(w);
  if (w.at == w.places.size()) owner_->end(index_);
}

bool SnapshotWalk::step(uint64_t until_us) {
  const Snapshots::Walk& w = owner_->walks_[index_];
  return owner_->step(index_, until_us) && !w.refused;
}
bool SnapshotWalk::complete(uint64_t until_us) {
  Snapshots::Walk& w = owner_->walks_[index_];
  if (!w.open.empty()) owner_->step_open(w, until_us);
  return w.open.empty();
}
bool SnapshotWalk::refused() const { return owner_->walks_[index_].refused; }
size_t SnapshotWalk::keys() const { return owner_->walks_[index_].keys; }
size_t SnapshotWalk::delivered() const { return owner_->walks_[index_].delivered; }

Snapshots::Kept::~Kept() { lazyfree_contents(std::move(contents)); }

std::unique_ptr<SnapshotWalk> Snapshots::start(std::vector<std::unique_ptr<Database>>& dbs,
                                               SnapshotTarget* target,
                                               const std::function<bool(int slot)>& wanted) {
  unsigned walk = 0;
  while (walk < kMost && (taken_ & bit(walk)) != 0) walk++;
  if (walk == kMost) return nullptr;
  taken_ |= bit(walk);
  Walk& w = walks_[walk];
  w.target = target;
  std::vector<SnapshotTarget::Size> sizes(dbs.size());
  for (const auto& db : dbs) {
    SnapshotTarget::Size& size = sizes[static_cast<size_t>(db->id())];
    // Hidden ones, too.
    for (int s = 0; s < db->slot_count(); s++) {
      SlotDicts* const dicts = db->mutable_slot(s);
      if (dicts == nullptr || dicts->keys.empty() || (wanted && !wanted(s))) continue;
      dicts->walk_bits ^= bit(walk);
      dicts->walk_db[walk] = db->id();
      w.places.push_back({dicts, s});
      size.keys += dicts->keys.size();
      size.expires += dicts->expires.size();
    }
    w.keys += size.keys;
  }
  target->begin(sizes);
  return std::unique_ptr<SnapshotWalk>(new SnapshotWalk(this, walk));
}

void Snapshots::deliver(const SlotDicts& dicts, int slot, Entry* e, uint8_t due) {
  e->set_walk_bits(e->walk_bits() ^ due);
  for (unsigned walk = 0; walk < kMost; walk++) {
    if ((due & bit(walk)) == 0) continue;
    Walk& w = walks_[walk];
    w.delivered++;
    if (w.target == nullptr || w.refused) continue;
    const int db = dicts.walk_db[walk];
    if (!open(w, db, slot, *e, open_from)) w.refused = !w.target->entry(db, slot, *e);
  }
}

bool Snapshots::open(Walk& w, int db, int slot, Entry& e, size_t least) {
  std::unique_ptr<CollectionWalk> walk = value_open_walk(e, least);
  if (walk == nullptr) return false;
  std::unique_ptr<CollectionSink> sink = w.target->open(db, slot, e, walk->left());
  if (sink == nullptr) return false;
  walk->deliver_to(sink.get());
  w.open.push_back({e.collection().data, std::move(sink), std::move(walk)});
  return true;
}

void Snapshots::close_first(Walk& w) {
  Open closed = std::move(w.open.front());
  w.open.pop_front();
  closed.walk.reset();
  const auto kept = kept_.find(closed.value);
  if (kept == kept_.end() || value_walked(*kept->second)) return;
  lazyfree_entry(kept->second);
  kept_.erase(kept);
}

bool Snapshots::keep(Entry* e) {
  if (!value_walked(*e)) return false;
  kept_.emplace(e->collection().data, e);
  return true;
}

void Snapshots::keep(Database::Contents&& contents) {
  const auto kept = std::make_shared<Kept>(std::move(contents));
  for (unsigned walk = 0; walk < kMost; walk++) {
    if ((taken_ & bit(walk)) != 0) walks_[walk].kept.push_back(kept);
  }
}

bool Snapshots::step(unsigned walk, uint64_t until_us) {
  Walk& w = walks_[walk];
  for (;;) {
    if (step_open(w, until_us)) return true;
    if (w.at == w.places.size()) return false;
    const Place& place = w.places[w.at];
    ScanAhead<EntryDict> ahead(&place.dicts->keys, w.cursor);
    for (unsigned n = 1;; n++) {
      w.cursor = ahead.step([&](Entry* e) {
        if (((e->walk_bits() ^ place.dicts->walk_bits) & bit(walk)) != 0) {
          deliver(*place.dicts, place.slot, e, bit(walk));
        }
      });
      if (w.cursor == 0) break;
      if (n % kChainsPerLook == 0 && mono_us() >= until_us) return true;
      if (!w.open.empty()) break;
    }
    if (w.cursor == 0) w.at++;
    if (mono_us() >= until_us) return w.at < w.places.size() || !w.open.empty();
  }
}

// True: the time is over, and perhaps there is more.
bool Snapshots::step_open(Walk& w, uint64_t until_us) {
  while (!w.open.empty()) {
    const Open& first = w.open.front();
    if (!first.walk->step(until_us)) {
      first.sink->end();
      close_first(w);
    }
    if (mono_us() >= until_us) return w.at < w.places.size() || !w.open.empty();
  }
  return false;
}

void Snapshots::end(unsigned walk) {
  walks_[walk] = Walk();
  taken_ = static_cast<uint8_t>(taken_ & ~bit(walk));
}

bool Snapshots::sweep(uint64_t until_us) {
  for (unsigned walk = 0; walk < kMost; walk++) {
    if ((taken_ & bit(walk)) == 0 || walks_[walk].target != nullptr) continue;
    if (step(walk, until_us)) return true;
    end(walk);
  }
  return false;
}

}  // namespace kvasir
