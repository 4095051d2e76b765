#include "types/json/document.h"

#include "base/math/numbers.h"
#include "base/memory/alloc.h"
#include "types/defrag.h"
#include "types/json/big.h"

namespace kvasir::json {

namespace {

size_t cell_memory(const Cell& cell) {
  if (cell.value().is_big()) return memory_size(cell.value());
  return cell.allocation() == nullptr ? 0 : mem_usable(cell.allocation());
}

// The digest of valkey-json, so that DEBUG DIGEST agrees between the servers. It ignores the order of
// elements.
class DocumentDigest {
 public:
  void add(Value v) {
    if (v.kind() == Kind::kString) {
      digest_mix(&sequence_, v.text());
    } else {
      char text[kInt64Chars];
      digest_mix(&sequence_, {text, format_i64(text, as_integer(v))});
    }
    digest_xor(&all_, bytes_of(std::exchange(sequence_, {})));
    if (!v.is_container()) return;
    for (Children c(v); c.next();) {
      if (c.name) digest_mix(&sequence_, c.name.text());
      add(c.value);
    }
  }
  void finish(Sha1::Digest* digest) const { digest_xor(digest, bytes_of(all_)); }

 private:
  static Slice bytes_of(const Sha1::Digest& d) { return {reinterpret_cast<const char*>(d.data()), d.size()}; }
  static int64_t as_integer(Value v) {
    if (v.is_container()) return static_cast<int64_t>(v.count());
    if (v.kind() == Kind::kInteger) return v.integer();
    if (v.kind() == Kind::kNumber) return std::bit_cast<int64_t>(v.real());
    return v.kind() == Kind::kNull ? -1 : v.boolean() ? 1 : 0;
  }

  Sha1::Digest sequence_{}, all_{};
};

// Visits a bounded number of values, resuming at the cursor, which holds one position for each nesting level
// of big containers. The methods return true when their container is finished.
class DocumentDefrag {
 public:
  DocumentDefrag(DefragCursor& cursor, Relocator& relocator)
      : levels_(cursor.levels), relocator_(relocator) {}

  bool visit(void* allocation, size_t depth) {
    const Value v(allocation);
    if (!v.is_big()) return true;
    if (levels_.size() == depth) levels_.emplace_back();
    const bool finished = v.is_object() ? visit_object(*static_cast<BigObject*>(allocation), depth)
                                        : visit_array(*static_cast<BigArray*>(allocation), depth);
    if (finished) levels_.resize(depth);
    return finished;
  }

 private:
  [[nodiscard]] bool resumes_below(size_t depth) const { return levels_.size() > depth + 1; }

  bool visit_child(Cell& cell, size_t depth) {
    if (cell.allocation() != nullptr) {
      if (!resumes_below(depth)) cell = Cell::adopt(relocator_.relocate(cell.allocation()));
      if (!visit(cell.allocation(), depth + 1)) return false;
    }
    levels_.resize(depth + 1);
    left_--;
    return true;
  }

  bool visit_array(BigArray& array, size_t depth) {
    for (; levels_[depth].index < array.size(); levels_[depth].index++) {
      if (left_ <= 0) return false;
      if (!resumes_below(depth)) array.defrag_nodes(levels_[depth].index, relocator_);
      if (!visit_child(array.at(levels_[depth].index), depth)) return false;
    }
    return true;
  }

  // Relocates the object's table first, and then the members' values. The cursor is an index in the first
  // stage, and a member's name in the second.
  bool visit_object(BigObject& object, size_t depth) {
    const std::optional<std::string>& name = levels_[depth].name;
    const Member* member = name ? object.find(*name) : nullptr;
    if (!name) {
      while (object.defrag_members(&levels_[depth].index, relocator_)) {
        if (--left_ <= 0) return false;
      }
      member = object.first();
    }
    for (; member != nullptr; member = member->next) {
      if (left_ > 0 && visit_child(const_cast<Member*>(member)->cell, depth)) continue;
      levels_[depth].name = member->name().text().str();
      return false;
    }
    return true;
  }

  std::vector<DefragCursor::Level>& levels_;
  Relocator& relocator_;
  int left_ = 64;
};

}  // namespace

size_t memory_size(Value v) {
  if (!v.is_big()) return v.packed_size();
  if (v.is_object()) {
    size_t bytes = v.big_object().own_bytes();
    for (const Member* member = v.big_object().first(); member != nullptr; member = member->next)
      bytes += mem_usable(member) + cell_memory(member->cell);
    return bytes;
  }
  size_t bytes = v.big_array().own_bytes();
  for (size_t at = 0; at < v.count();) {
    const std::span<const Cell> cells = v.big_array().run(at);
    for (const Cell& cell : cells) bytes += cell_memory(cell);
    at += cells.size();
  }
  return bytes;
}

}  // namespace kvasir::json

namespace kvasir {

constinit const CollectionOps kJsonOps = {
    .size = nullptr,
    .duplicate = [](CollectionView c) { return json::make_document(json::Owned(json::root_of(c))); },
    .destroy = [](Collection c) { json::Cell::adopt(c.data).destroy(); },
    .free_effort =
        [](CollectionView c) {
          return json::root_of(c).is_big() ? 1 + json::text_size(json::root_of(c)) / 64 : 1;
        },
    .bytes = [](CollectionView c,
                size_t) { return json::cell_memory(json::Cell::adopt(const_cast<void*>(c.data))); },
    .charge =
        [](CollectionView c) {
          // A big container has a cell or a member for each child.
          const json::Value root = json::root_of(c);
          return root.is_big() ? 2 * json::text_size(root) : root.packed_size();
        },
    .recount = nullptr,
    .mix =
        [](CollectionView c, Sha1::Digest* digest) {
          json::DocumentDigest document;
          document.add(json::root_of(c));
          document.finish(digest);
        },
    .walk_effort = [](CollectionView) { return size_t{0}; },
    .open_walk = nullptr,
    .walked = [](CollectionView) { return false; },
    .defrag = [](const Collection& c, DefragCursor& cursor,
                 Relocator& relocator) { return !json::DocumentDefrag(cursor, relocator).visit(c.data, 0); },
};

}  // namespace kvasir
