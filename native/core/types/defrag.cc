#include "types/defrag.h"

#include "types/hash/hash.h"
#include "types/list/quicklist.h"
#include "types/set/set.h"
#include "types/stream/stream.h"
#include "types/zset/zset.h"

namespace kvasir {

bool hash_defrag(const Collection& c, DefragCursor& cursor, Relocator& relocator) {
  if (c.encoding != Encoding::kHashtable) return false;
  auto& hash = *static_cast<BigHash*>(c.data);
  if (cursor.stage > 0) return hash.deadlines.defrag(&cursor.index, relocator);
  const bool more = hash.dict.defrag(&cursor.index, relocator, [&](HashField* field) {
    field->defrag_value(relocator);
    if (!relocator.should_move(field)) return field;
    // The deadline index is ordered by deadline and address, so a field that moves must be reinserted.
    if (field->has_deadline()) hash.deadlines.remove(field, field->deadline());
    field = relocator.move(field);
    if (field->has_deadline()) hash.deadlines.add(field);
    return field;
  });
  if (!more) cursor.stage++;
  return true;
}

bool list_defrag(const Collection& c, DefragCursor& cursor, Relocator& relocator) {
  if (c.encoding != Encoding::kQuicklist) return false;
  auto& list = *static_cast<Quicklist*>(c.data);
  // Visits at most as many nodes as the list had at the start. Otherwise the scan of a queue that grows fast
  // enough would never end.
  const bool first = cursor.index == 0;
  if (first) cursor.index = list.nodes();
  return list.defrag_node(first, relocator) && --cursor.index > 0;
}

bool set_defrag(const Collection& c, DefragCursor& cursor, Relocator& relocator) {
  return c.encoding == Encoding::kHashtable &&
         set_dict(c).defrag(&cursor.index, relocator, [&](Member* m) { return relocator.relocate(m); });
}

bool stream_defrag(const Collection& c, DefragCursor& cursor, Relocator& relocator) {
  return Stream::of(c).defrag(cursor, relocator);
}

bool zset_defrag(const Collection& c, DefragCursor& cursor, Relocator& relocator) {
  if (c.encoding != Encoding::kSkiplist) return false;
  auto& zset = *static_cast<BigZset*>(c.data);
  if (cursor.stage > 0) return zset.dict.defrag(&cursor.index, relocator);
  const bool more = zset.order.defrag(&cursor.index, relocator, [&](ScoredMember* m) {
    if (!relocator.should_move(m)) return m;
    auto slot = zset.dict.find_slot(m->bytes(), hash_bytes(m->bytes()));
    slot.set(relocator.move(m));
    return slot.get();
  });
  if (!more) cursor.stage++;
  return true;
}

}  // namespace kvasir
