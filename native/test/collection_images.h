// What a snapshot shall deliver and what it has, in a form that is compared, whether a collection came whole
// or in pieces.
#pragma once

#include <algorithm>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/strings/lzf.h"
#include "check.h"
#include "keyspace/keyspace.h"
#include "types/hash/hash.h"
#include "types/list/list.h"
#include "types/set/set.h"
#include "types/stream/stream.h"
#include "types/zset/zset.h"

namespace kvasir {

// An entry as it is compared: its elements, those without an order sorted, and what else there is to it.
struct Image {
  Type type = Type::kString;
  int64_t expire_ms = kNoExpiry;
  std::string numbers;
  std::vector<std::string> elements, groups;
  bool operator==(const Image&) const = default;

  void settle() {
    if (type != Type::kList && type != Type::kStream) std::sort(elements.begin(), elements.end());
    std::sort(groups.begin(), groups.end());
  }
};
using Images = std::map<std::pair<int, std::string>, Image>;

inline std::string field_text(const Slice& field, const HashValue& value) {
  char tmp[kInt64Chars + 1];
  return field.str() + "=" + value.str(tmp).str() + "@" + std::to_string(value.deadline);
}
inline std::string scored_text(const Slice& member, double score) {
  return member.str() + ":" + std::to_string(score);
}
inline std::string node_text(const StreamId& id, const ListpackView& lp) {
  return std::to_string(id.ms) + "-" + std::to_string(id.seq) + " " + lp.image().str();
}
// The numbers of a stream.
inline std::string numbers_of(const Entry& e) {
  std::string text;
  if (e.type() != Type::kStream) return text;
  const Stream& s = Stream::of(e.collection());
  for (const StreamId& id : {s.first_id, s.last_id, s.max_deleted_id})
    text += StreamIdText(id).slice().str() + " ";
  return text + std::to_string(s.length) + " " + std::to_string(s.entries_added);
}
// What there is to a group, in any order.
inline std::string group_text(Slice name, const StreamId& last_id, int64_t entries_read, size_t pending) {
  return name.str() + " " + StreamIdText(last_id).slice().str() + " " + std::to_string(entries_read) + " " +
         std::to_string(pending);
}
inline std::string pending_text(Slice group, const StreamId& id, int64_t delivered_ms, uint64_t deliveries,
                                Slice consumer) {
  return group.str() + " " + StreamIdText(id).slice().str() + " of " + consumer.str() + " " +
         std::to_string(delivered_ms) + " " + std::to_string(deliveries);
}
inline std::string consumer_text(Slice group, Slice name, int64_t seen_ms, int64_t active_ms,
                                 size_t pending) {
  return group.str() + " has " + name.str() + " " + std::to_string(seen_ms) + " " +
         std::to_string(active_ms) + " " + std::to_string(pending);
}
inline std::string own_text(Slice group, Slice consumer, const StreamId& id) {
  return group.str() + " " + consumer.str() + " has " + StreamIdText(id).slice().str();
}
inline std::vector<std::string> groups_of(const Entry& e) {
  std::vector<std::string> out;
  if (e.type() != Type::kStream) return out;
  for (auto g = Stream::of(e.collection()).first_group(); g; g.next()) {
    const StreamGroup& group = *g.key();
    out.push_back(group_text(group.name(), group.last_id, group.entries_read, group.pending().size()));
    for (auto p = group.pending().first(); p; p.next()) {
      const PendingEntry& entry = p.value();
      out.push_back(
          pending_text(group.name(), p.key(), entry.delivered_ms, entry.deliveries, entry.consumer_name()));
    }
    for (auto p = group.consumers().first(); p; p.next()) {
      const Consumer& c = *p.key();
      out.push_back(consumer_text(group.name(), c.name(), c.seen_ms, c.active_ms, c.pending.size()));
      for (auto own = c.pending.first(); own; own.next())
        out.push_back(own_text(group.name(), c.name(), own.key()));
    }
  }
  return out;
}

inline Image image_of(const Entry& e) {
  Image image{e.type(), e.expire_ms(), numbers_of(e), {}, groups_of(e)};
  char tmp[kInt64Chars + 1];
  auto& out = image.elements;
  switch (e.type()) {
    case Type::kString:
      out.push_back(e.string_value(tmp).str());
      break;
    case Type::kList: {
      ListReader reader(e.collection(), 0, ListEnd::kTail);
      for (ListItem item; reader.take(&item);) out.push_back(item.str(tmp).str());
      break;
    }
    case Type::kSet:
      set_for_each(e.collection(), [&](const SetItem& item) {
        out.push_back(item.str(tmp).str());
        return true;
      });
      break;
    case Type::kZset:
      for (ZsetCursor at(e.collection(), 0); at.valid(); at.next()) {
        out.push_back(scored_text(at.member(tmp), at.score()));
      }
      break;
    case Type::kHash:
      hash_for_each(e.collection(), {}, [&](const Slice& field, const HashValue& value) {
        out.push_back(field_text(field, value));
      });
      break;
    case Type::kStream:
      for (auto p = Stream::of(e.collection()).nodes().first(); p; p.next()) {
        out.push_back(node_text(p.id(), p.listpack()));
      }
      break;
    default:
      break;
  }
  image.settle();
  return image;
}

inline Images images_of(Keyspace& ks) {
  Images images;
  for (int i = 0; i < ks.databases(); i++) {
    Database& db = ks.db(i);
    for (int s = db.next_slot(KeyIndex::kAll, 0); s >= 0; s = db.next_slot(KeyIndex::kAll, s + 1)) {
      EntryDict::ConstIterator it(db.slot(s)->keys);
      while (const Entry* e = it.next()) images[{i, e->key().str()}] = image_of(*e);
    }
  }
  return images;
}

// Gathers what comes.
class Gathered final : public SnapshotTarget {
 public:
  void begin(std::span<const Size> /*databases*/) override {}
  bool entry(int db, int /*slot*/, const Entry& e) override {
    CHECK(images.emplace(std::make_pair(db, e.key().str()), image_of(e)).second);
    return true;
  }
  std::unique_ptr<CollectionSink> open(int db, int /*slot*/, const Entry& e, size_t elements) override {
    const auto [at, is_new] = images.emplace(std::make_pair(db, e.key().str()), Image());
    CHECK(is_new);
    at->second = {e.type(), e.expire_ms(), numbers_of(e), {}, {}};
    under_way++;
    return std::make_unique<Sink>(this, &at->second, elements);
  }
  void end() override {}

  Images images;
  int under_way = 0;
  size_t pieces = 0;

 private:
  class Sink final : public CollectionSink {
   public:
    Sink(Gathered* all, Image* image, size_t expected) : all_(*all), image_(*image), expected_(expected) {}
    ~Sink() override { all_.under_way--; }
    void field(const HashField& f) override { add(field_text(f.field(), HashValue(f))); }
    void member(Slice member) override { add(member.str()); }
    void scored(Slice member, double score) override { add(scored_text(member, score)); }
    void path(Slice path, CollectionView /*hash*/) override { add(path.str()); }
    void vector(const vec::VectorSet& /*set*/, uint32_t id) override { add(std::to_string(id)); }
    void list_node(const ListNodeView& node) override {
      std::string bytes = node.bytes.str();
      if (bytes.size() < node.size) {
        bytes.resize(node.size);
        lzf_decompress(node.bytes, bytes.data(), node.size);
      }
      added_++;
      all_.pieces++;
      if (node.plain) return image_.elements.push_back(bytes);
      const Listpack lp(bytes.data());
      char tmp[kInt64Chars + 1];
      for (auto at = lp.first(); at != Listpack::kNone; at = lp.next(at)) {
        image_.elements.push_back(lp.get(at).str(tmp).str());
      }
    }
    void stream_node(const StreamId& id, const ListpackView& entries) override {
      add(node_text(id, entries));
    }
    void groups(size_t n) override { groups_ = n; }
    void group(Slice name, const StreamId& last_id, int64_t entries_read, size_t pending) override {
      CHECK(groups_-- > 0);
      group_ = name.str();
      note(group_text(name, last_id, entries_read, pending));
    }
    void pending(const StreamId& id, int64_t delivered_ms, uint64_t deliveries, Slice consumer) override {
      note(pending_text(group_, id, delivered_ms, deliveries, consumer));
    }
    void consumers(size_t n) override {
      CHECK_EQ(consumers_, size_t{0});
      consumers_ = n;
    }
    void consumer(Slice name, int64_t seen_ms, int64_t active_ms, size_t pending) override {
      CHECK(consumers_-- > 0);
      consumer_ = name.str();
      note(consumer_text(group_, name, seen_ms, active_ms, pending));
    }
    void consumer_pending(const StreamId& id) override { note(own_text(group_, consumer_, id)); }
    void end() override {
      CHECK_EQ(added_, expected_);
      CHECK_EQ(groups_, size_t{0});
      CHECK_EQ(consumers_, size_t{0});
      image_.settle();
    }

   private:
    void add(std::string element) {
      added_++;
      all_.pieces++;
      image_.elements.push_back(std::move(element));
    }
    void note(std::string text) {
      all_.pieces++;
      image_.groups.push_back(std::move(text));
    }
    Gathered& all_;
    Image& image_;
    size_t expected_;
    size_t added_ = 0;
    size_t groups_ = 0, consumers_ = 0;  // that are still to come
    std::string group_, consumer_;
  };
};

inline void compare(const Images& expected, const Images& got) {
  CHECK_EQ(got.size(), expected.size());
  for (const auto& [key, image] : expected) {
    const auto at = got.find(key);
    const bool same = at != got.end() && at->second == image;
    CHECK(same);
    if (same) continue;
    std::cerr << "of " << key.second << " in " << key.first << ": " << image.elements.size() << " elements, "
              << (at == got.end() ? 0 : at->second.elements.size()) << " delivered\n";
    return;
  }
}

}  // namespace kvasir
