#include "types/path_hash/path_hash.h"

#include <algorithm>
#include <optional>
#include <string>

#include "base/check.h"
#include "base/math/numbers.h"
#include "base/memory/alloc.h"
#include "base/system/clock.h"
#include "base/threads/time_slice.h"
#include "types/defrag.h"

namespace kvasir {

// Delivers the paths to a snapshot in byte order; types/collection_walk.h describes the protocol.
class PathHashWalk final : public OpenWalk<PathHashWalk> {
 public:
  PathHashWalk(Walks<PathHashWalk>* walks, const PathHash* value)
      : OpenWalk(walks, value->paths()), value_(*value) {}

  void before_change(const PathHash::Place& place) {
    if (ahead(place)) deliver_unless_changed(place);
  }
  void after_change(const PathHash::Place& place) {
    if (!ahead(place)) return;
    side_.insert_new(place.key(), hash_bytes(place.key()->bytes()));
    retained_.set(side_.mem_bytes());
  }

  bool step(uint64_t until_us) override {
    if (left() == 0) return false;
    for (PathHash::Place place = passed_ ? value_.after(*passed_) : value_.first();; place.next()) {
      CHECK(place);
      deliver_unless_changed(place);
      if (left() == 0) return false;
      if (mono_us() >= until_us) {
        passed_ = place.key()->bytes().str();
        return true;
      }
    }
  }

 private:
  [[nodiscard]] bool ahead(const PathHash::Place& place) const {
    return left() > 0 && (!passed_ || compare(place.key()->bytes(), *passed_) > 0);
  }
  void deliver_unless_changed(const PathHash::Place& place) {
    const Slice path = place.key()->bytes();
    if (side_.empty() || side_.erase(path, hash_bytes(path)) == nullptr)
      deliver_one().path(path, place.value());
  }

  const PathHash& value_;
  std::optional<std::string> passed_;  // the last path that the cursor has passed
  MemberDict side_;                    // its elements belong to the tree
};

namespace {

size_t name_charge(const PathHash::Place& place) {
  constexpr size_t kPathCharge = 56;
  return kPathCharge + place.key()->bytes().size;
}

}  // namespace

Collection PathHash::make() { return {Encoding::kPathHash, new (mem_alloc(sizeof(PathHash))) PathHash}; }

PathHash::~PathHash() {
  for (Place place = first(); place; place.next()) {
    kHashOps.destroy(place.value());
    mem_free(place.key());
  }
}

PathHash::Place PathHash::after(Slice path) const {
  Place place = at_or_after(path);
  if (place && place.key()->bytes() == path) place.next();
  return place;
}

PathHash::Place PathHash::longest_prefix_of(Slice query) const {
  // A stored path that is a prefix of the query is also a prefix of the query's predecessor in the tree. So
  // each round shortens the query to its common prefix with that predecessor.
  for (;;) {
    const Place place = tree_.at_or_before(query);
    if (!place) return place;
    const Slice path = place.key()->bytes();
    const size_t most = std::min(path.size, query.size);
    query.size =
        static_cast<size_t>(std::mismatch(path.data, path.data + most, query.data).first - path.data);
    if (query.size == path.size) return place;
  }
}

PathHash::Place PathHash::end_of(Slice prefix) const {
  std::string limit = prefix.str();
  while (!limit.empty() && limit.back() == '\xff') limit.pop_back();
  if (limit.empty()) return {};
  limit.back() = static_cast<char>(static_cast<uint8_t>(limit.back()) + 1);
  return at_or_after(limit);
}

PathHash::Range PathHash::starting_with(Slice prefix) const {
  if (prefix.empty()) return {first(), paths()};
  const Place start = at_or_after(prefix);
  return {start, tree_.distance(start, end_of(prefix))};
}

bool PathHash::adopt(Slice path, const Collection& hash) {
  DCHECK(hash_size(hash) > 0);
  Member* const name = Member::make(path);
  bool inserted = false;
  const Place place = tree_.insert(name, hash, &inserted);
  inserted ? after_change(place) : mem_free(name);
  return inserted;
}

void PathHash::erase(const Place& place) {
  before_change(place);
  drop(place);
}

void PathHash::before_change(const Place& place) {
  walks_.before_change(place);
  fields_ -= hash_size(place.value());
  paths_charge_ -= name_charge(place) + kHashOps.charge(place.value());
}

void PathHash::after_change(const Place& place) {
  walks_.after_change(place);
  fields_ += hash_size(place.value());
  paths_charge_ += name_charge(place) + kHashOps.charge(place.value());
}

void PathHash::drop(const Place& place) {
  Member* const name = place.key();
  kHashOps.destroy(place.value());
  tree_.erase(name->bytes());
  mem_free(name);
}

size_t PathHash::bytes(size_t samples) const {
  size_t measured = 0, seen = 0;
  for (Place place = first(); place && seen < samples; place.next(), seen++)
    measured += mem_usable(place.key()) + kHashOps.bytes(place.value(), samples);
  const double each = seen == 0 ? 0 : static_cast<double>(measured) / static_cast<double>(seen);
  return mem_usable(this) + tree_.bytes() + static_cast<size_t>(each * static_cast<double>(paths()));
}

size_t PathHash::recount() const {
  size_t sum = sizeof *this;
  for (Place place = first(); place; place.next())
    sum += name_charge(place) + kHashOps.recount(place.value());
  return sum;
}

std::unique_ptr<CollectionWalk> PathHash::open_walk() {
  return std::make_unique<PathHashWalk>(&walks_, this);
}

// cursor.levels holds the current path. The rest of the cursor is the position in that path's hash.
bool PathHash::defrag(DefragCursor& cursor, Relocator& relocator) {
  Place place = first();
  if (!cursor.levels.empty()) {
    if (const auto& name = cursor.levels.front().name) place = at_or_after(*name);
  }
  if (!place) return false;
  Collection& hash = tree_.mutable_value(place);
  if (!kHashOps.defrag(hash, cursor, relocator)) {
    hash.data = relocator.relocate(hash.data);
    const std::string path = place.key()->bytes().str();
    Member* const name = place.key();
    if (relocator.should_move(name)) tree_.replace_key(path, [&] { return relocator.move(name); });
    if (tree_.ends_leaf(place)) tree_.defrag_leaf(path, relocator);
    cursor = {};
    place = after(path);
    if (!place) return false;
  }
  cursor.levels.assign(1, {0, place.key()->bytes().str()});
  return true;
}

namespace {

Collection duplicate_path_hash(CollectionView c) {
  const Collection copy = PathHash::make();
  YieldPoints points;
  for (PathHash::Place place = PathHash::of(c).first(); place; place.next()) {
    PathHash::of(copy).adopt(place.key()->bytes(), kHashOps.duplicate(place.value()));
    points.pass();
  }
  return copy;
}

void destroy_path_hash(Collection c) {
  PathHash::of(c).~PathHash();
  mem_free(c.data);
}

void mix_path_hash(CollectionView c, Sha1::Digest* digest) {
  char digits[kInt64Chars + 1];
  for (PathHash::Place place = PathHash::of(c).first(); place; place.next()) {
    Sha1::Digest of_path{};
    digest_mix(&of_path, place.key()->bytes());
    hash_for_each(place.value(), {}, [&](const Slice& field, const HashValue& value) {
      Sha1::Digest one = of_path;
      digest_mix(&one, field);
      digest_mix(&one, value.str(digits));
      digest_xor(digest, {reinterpret_cast<const char*>(one.data()), one.size()});
    });
  }
}

size_t path_hash_effort(CollectionView c) { return PathHash::of(c).fields(); }

}  // namespace

const CollectionOps kPathHashOps = {
    .size = [](CollectionView c) { return PathHash::of(c).paths(); },
    .duplicate = duplicate_path_hash,
    .destroy = destroy_path_hash,
    .free_effort = path_hash_effort,
    .bytes = [](CollectionView c, size_t samples) { return PathHash::of(c).bytes(samples); },
    .charge = [](CollectionView c) { return PathHash::of(c).charge(); },
    .recount = [](CollectionView c) { return PathHash::of(c).recount(); },
    .mix = mix_path_hash,
    .walk_effort = path_hash_effort,
    .open_walk = [](const Collection& c) { return PathHash::of(c).open_walk(); },
    .walked = [](CollectionView c) { return PathHash::of(c).walked(); },
    .defrag = [](const Collection& c, DefragCursor& cursor,
                 Relocator& relocator) { return PathHash::of(c).defrag(cursor, relocator); },
};

}  // namespace kvasir
