// Lists as RDB objects and AOF commands.
#include <optional>
#include <string>

#include "base/math/numbers.h"
#include "datatypes/list/descriptor.h"
#include "persist/element_codec.h"
#include "persist/rdb/rdb_pack.h"
#include "persist/type_codec.h"
#include "types/list/list.h"
#include "types/ziplist.h"

namespace kvasir {

namespace {

// A node's container type in RDB files.
enum Container : uint64_t { kPlain = 1, kPacked = 2 };

RdbType type(CollectionView) { return RdbType::kListQuicklist2; }

void save(RdbWriter& out, CollectionView c) {
  if (c.encoding == Encoding::kListpack) {
    const ListpackView lp(c.data);
    out.length(1);
    rdb_save_node(out, {false, lp.image(), lp.bytes(), nullptr});
    return;
  }
  const auto* list = static_cast<const Quicklist*>(c.data);
  out.length(list->nodes());
  for (const Quicklist::Node* n = list->first_node(); n != nullptr; n = n->next) {
    rdb_save_node(out, Quicklist::view(n));
  }
}

void append(Quicklist* list, Slice text, const EncodingLimits& limits) {
  list->push(ListEnd::kTail, {text, nullptr}, limits.list_packed_threshold);
}

// The oldest list format: one string per element.
bool load_elements(RdbInput& in, Quicklist* list, const EncodingLimits& limits) {
  uint64_t count;
  if (!in.length(&count)) return false;
  Slice text;
  std::string scratch;
  for (; count > 0; count--) {
    if (!in.string(&text, &scratch)) return false;
    append(list, text, limits);
  }
  return true;
}

// One ziplist, whose elements are pushed one by one.
bool load_ziplist(RdbInput& in, Quicklist* list, const EncodingLimits& limits) {
  Slice bytes;
  std::string scratch;
  if (!in.string(&bytes, &scratch)) return false;
  ZiplistReader reader(bytes);
  char tmp[kInt64Chars + 1];
  for (ListpackItem item; reader.next(&item);) append(list, item.str(tmp), limits);
  return reader.valid() || in.refuse("List ziplist integrity check failed.");
}

// Loads whole nodes: listpacks, ziplists (older files) and plain elements.
bool load_nodes(RdbInput& in, RdbType type, Quicklist* list) {
  uint64_t nodes;
  if (!in.length(&nodes)) return false;
  Slice bytes;
  std::string scratch;
  for (; nodes > 0; nodes--) {
    uint64_t container = kPacked;
    if (type == RdbType::kListQuicklist2) {
      if (!in.length(&container)) return false;
      if (container != kPlain && container != kPacked) return in.refuse("Quicklist integrity check failed.");
    }
    if (!in.string(&bytes, &scratch) || bytes.empty()) return false;
    if (container == kPlain) {
      list->append_plain(StrBuf::copy_of(bytes));
      continue;
    }
    std::optional<Listpack> lp;
    if (type == RdbType::kListQuicklist) {
      lp = listpack_of_ziplist(bytes);
    } else if (accept_listpack(in, &bytes, &scratch)) {
      lp = Listpack::copy_of(bytes);
    }
    if (!lp) {
      return in.refuse(type == RdbType::kListQuicklist ? "Ziplist integrity check failed."
                                                       : "Listpack integrity check failed.");
    }
    // Skip empty nodes.
    lp->empty() ? lp->destroy() : list->append_listpack(*lp);
  }
  return true;
}

bool load_into(RdbInput& in, RdbType type, Quicklist* list, const EncodingLimits& limits) {
  if (type == RdbType::kList) return load_elements(in, list, limits);
  if (type == RdbType::kListZiplist) return load_ziplist(in, list, limits);
  return load_nodes(in, type, list);
}

RdbLoaded load(RdbInput& in, RdbType type, const EncodingLimits& limits, Collection* c) {
  *c = {Encoding::kQuicklist, Quicklist::make(limits)};
  RdbLoaded result =
      load_into(in, type, static_cast<Quicklist*>(c->data), limits) ? RdbLoaded::kOk : RdbLoaded::kCorrupt;
  if (result == RdbLoaded::kOk && list_size(*c) == 0) result = RdbLoaded::kEmpty;
  if (result != RdbLoaded::kOk) {
    kListOps.destroy(*c);
  } else if (type != RdbType::kListZiplist) {
    // As in Valkey, a list loaded from a single ziplist stays a quicklist however short it is.
    list_settle(*c, limits);
  }
  return result;
}

constexpr RdbType kRdbTypes[] = {RdbType::kList, RdbType::kListZiplist, RdbType::kListQuicklist,
                                 RdbType::kListQuicklist2};
constexpr AofAddCommand kAddCommand = {"RPUSH", 1};

void write_list(AofCommands& out, Slice key, CollectionView c) {
  char number[kInt64Chars + 1];
  AofBatches batches(&out, kAddCommand, key, list_size(c));
  ListReader reader(c, 0, ListEnd::kTail);
  for (ListItem item; reader.take(&item);) {
    batches.item();
    out.arg(item.str(number));
  }
}

uint64_t scan_elements(CollectionView c, const ElementSizeVisitor& visit) {
  ListReader reader(c, 0, ListEnd::kTail);
  for (ListItem item; reader.take(&item);) visit(item.size());
  return list_size(c);
}

}  // namespace

void rdb_save_node(RdbWriter& out, const ListNodeView& node) {
  out.length(node.plain ? kPlain : kPacked);
  if (!node.plain) {
    out.listpack(node.bytes, node.size);
  } else if (node.buffer != nullptr) {
    out.string(node.buffer);
  } else {
    node.bytes.size < node.size ? out.packed_string(node.bytes, node.size) : out.string(node.bytes);
  }
}

constinit const TypeCodec kListCodec = {
    .rdb_types = kRdbTypes,
    .rdb_type = type,
    .rdb_save = save,
    .rdb_load = load,
    .aof_write = write_list,
    .aof_add = kAddCommand,
    .scan_elements = scan_elements,
};

}  // namespace kvasir
