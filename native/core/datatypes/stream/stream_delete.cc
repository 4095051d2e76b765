#include "datatypes/stream/stream_delete.h"

#include <algorithm>
#include <vector>

#include "commands/integer_args.h"
#include "commands/module_dialect.h"
#include "commands/propagation_batch.h"
#include "datatypes/stream/descriptor.h"

namespace kvasir {

namespace {

// The highest ID that every group has read.
StreamId read_by_all_groups(const Stream& s, const StreamGroup* except = nullptr) {
  StreamId id = StreamId::greatest();
  for (auto g = s.first_group(); g; g.next()) {
    if (g.key() != except) id = std::min(id, g.key()->last_id);
  }
  return id;
}

bool pending_in_any_group(const Stream& s, const StreamId& id) {
  for (auto g = s.first_group(); g; g.next()) {
    if (g.key()->pending().find(id)) return true;
  }
  return false;
}

void propagate_ids(const Call& call, std::initializer_list<Slice> head, std::span<const StreamId> ids) {
  if (ids.empty() || !call.propagating()) return;
  PropagationBatch batch(call, head);
  for (const StreamId& id : ids) batch.add({StreamIdText(id).slice()});
  batch.flush();
}

void acknowledge_in_all_groups(const Call& call, KeyWriter& key, std::span<const StreamId> ids) {
  Stream* s = edit_stream(key);
  for (auto p = s->first_group(); p; p.next()) {
    StreamGroup* g = s->group(p.key()->name());
    std::vector<StreamId> acknowledged;
    for (const StreamId& id : ids) {
      if (g->acknowledge(id)) acknowledged.push_back(id);
    }
    key.changed_without_event(acknowledged.size());
    propagate_ids(call, {"XACK", call.arg(1), g->name()}, acknowledged);
  }
}

// ------------------------------------------------------------------ trimming

struct TrimPlan {
  uint64_t leading = 0;           // entries to remove from the front
  std::vector<StreamId> inner;    // ACKED: entries to remove that follow an entry that is kept
  std::vector<StreamId> pending;  // DELREF: entries to remove that are pending
};

// Selects the entries for DELREF or ACKED. As in Redis, "~" only enables LIMIT here, and trimming ends in the
// first node that cannot be removed entirely.
TrimPlan plan_trim(const Stream& s, const StreamTrim& rule, bool only_acked) {
  TrimPlan plan;
  const bool by_length = rule.by == StreamTrim::By::kLength;
  const StreamId last_removable = only_acked ? read_by_all_groups(s) : StreamId::greatest();
  uint64_t length = s.length;
  bool kept_any = false;
  for (auto place = s.nodes().first(); place; place.next()) {
    const StreamNode node(place.listpack(), place.id());
    const auto live = static_cast<uint64_t>(node.live());
    if (rule.limit != 0 && s.length - length + live > rule.limit) break;
    const bool whole = by_length ? length - live >= rule.length : node.last().id < rule.least;
    for (StreamEntry e = node.skip_deleted(node.first()); e; e = node.skip_deleted(node.next(e))) {
      if (e.id > last_removable || (by_length ? length <= rule.length : e.id >= rule.least)) return plan;
      const bool pending = pending_in_any_group(s, e.id);
      if (pending && only_acked) {
        kept_any = true;
        continue;
      }
      if (pending) plan.pending.push_back(e.id);
      if (kept_any) {
        plan.inner.push_back(e.id);
      } else {
        plan.leading++;
      }
      length--;
    }
    if (!whole) break;
  }
  return plan;
}

uint64_t trim_and_propagate(const Call& call, Stream* s, const StreamTrim& rule) {
  const uint64_t removed = s->trim(rule);
  if (removed > 0 && call.propagating()) {
    char length[kInt64Chars];
    call.propagation().also({"XTRIM", call.arg(1), "MAXLEN", Slice(length, format_u64(length, s->length))});
  }
  return removed;
}

// ------------------------------------------------------------------ XDELEX, XACKDEL

enum DeleteResult : int8_t { kEntryNotFound = -1, kEntryDeleted = 1, kEntryStillReferenced = 2 };

struct DeleteArguments {
  ReferencePolicy policy = ReferencePolicy::kUnspecified;
  int first_id = 0;
  int64_t ids = 0;
};

// [KEEPREF | DELREF | ACKED] IDS numids id ..., in either order. False: an error was replied.
bool parse_delete(const Call& call, int from, DeleteArguments* a) {
  for (int i = from; i < call.argc(); i++) {
    if (parse_reference_policy(call.arg(i), &a->policy)) continue;
    if (i + 1 == call.argc() || !equals_nocase(call.arg(i), "ids")) {
      call.syntax_error();
      return false;
    }
    if (!parse_in_range(call, ++i, 1, INT64_MAX, &a->ids, "ERR Number of IDs must be a positive integer"))
      return false;
    a->first_id = i + 1;
    if (a->ids > call.argc() - a->first_id) {
      call.syntax_error();
      return false;
    }
    i += static_cast<int>(a->ids);
  }
  return true;
}

void reply_none_found(const Call& call, const DeleteArguments& a) {
  call.reply().array(a.ids);
  for (int64_t i = 0; i < a.ids; i++) call.reply().integer(kEntryNotFound);
}

// `in_group`: only the group's pending entries are deleted, and they are acknowledged first.
void delete_entries(const Call& call, KeyWriter& key, bool in_group, const DeleteArguments& a) {
  StreamIds ids(static_cast<size_t>(a.ids));
  if (!parse_stream_ids(call, a.first_id, &ids)) return;
  Stream* s = edit_stream(key);
  StreamGroup* group = in_group ? s->group(call.arg(2)) : nullptr;
  const bool only_acked = a.policy == ReferencePolicy::kAcked;
  // Only Redis replicates XACKDEL itself, and it also keeps what the acknowledging group has yet to read.
  const StreamId last_removable =
      only_acked ? read_by_all_groups(*s, is_replayed(call) ? nullptr : group) : StreamId::greatest();
  std::vector<StreamId> selected, deleted;
  const auto delete_one = [&](const StreamId& id) {
    if (group != nullptr && !group->acknowledge(id)) return kEntryNotFound;
    selected.push_back(id);
    if ((id > last_removable && s->contains(id)) || (only_acked && pending_in_any_group(*s, id)))
      return kEntryStillReferenced;
    if (!s->erase(id)) return group != nullptr ? kEntryDeleted : kEntryNotFound;
    deleted.push_back(id);
    return kEntryDeleted;
  };
  call.reply().array(a.ids);
  for (const StreamId& id : ids) call.reply().integer(delete_one(id));

  if (group != nullptr) {
    key.changed_without_event(selected.size());
    propagate_ids(call, {"XACK", key.name(), group->name()}, selected);
  }
  if (a.policy == ReferencePolicy::kDelete) acknowledge_in_all_groups(call, key, selected);
  propagate_ids(call, {"XDEL", key.name()}, deleted);
  key.changed(kNotifyStream, "xdel", deleted.size());
}

void xdelex_command(Call& call) {
  KeyWriter key = write_key(call, 1);
  const FoundStream s = view_stream(call, key);
  DeleteArguments a;
  if (s.wrong || !parse_delete(call, 2, &a)) return;
  s ? delete_entries(call, key, false, a) : reply_none_found(call, a);
}

void xackdel_command(Call& call) {
  KeyWriter key = write_key(call, 1, Lookup::kRead);
  const FoundStream s = view_stream(call, key);
  DeleteArguments a;
  if (s.wrong || !parse_delete(call, 3, &a)) return;
  s && s->group(call.arg(2)) != nullptr ? delete_entries(call, key, true, a) : reply_none_found(call, a);
}

}  // namespace

bool parse_reference_policy(Slice word, ReferencePolicy* policy) {
  if (*policy != ReferencePolicy::kUnspecified) return false;
  if (equals_nocase(word, "keepref")) *policy = ReferencePolicy::kKeep;
  if (equals_nocase(word, "delref")) *policy = ReferencePolicy::kDelete;
  if (equals_nocase(word, "acked")) *policy = ReferencePolicy::kAcked;
  return *policy != ReferencePolicy::kUnspecified;
}

uint64_t trim_stream(const Call& call, KeyWriter& key, const StreamTrim& rule, ReferencePolicy policy) {
  Stream* s = edit_stream(key);
  if (policy == ReferencePolicy::kUnspecified || rule.by == StreamTrim::By::kNothing) return s->trim(rule);
  call.propagation().suppress();
  if (policy == ReferencePolicy::kKeep) return trim_and_propagate(call, s, rule);

  const TrimPlan plan = plan_trim(*s, rule, policy == ReferencePolicy::kAcked);
  acknowledge_in_all_groups(call, key, plan.pending);
  StreamTrim leading;
  leading.by = StreamTrim::By::kLength;
  leading.length = s->length - plan.leading;
  trim_and_propagate(call, s, leading);

  // The propagated XDEL raises max_deleted_id on our replicas, so it is raised here too. A Redis primary does
  // not raise max_deleted_id, so a replayed command keeps the old value.
  const StreamId max_deleted = s->max_deleted_id;
  for (const StreamId& id : plan.inner) s->erase(id);
  if (call.is_replay()) s->max_deleted_id = max_deleted;
  propagate_ids(call, {"XDEL", call.arg(1)}, plan.inner);
  return plan.leading + plan.inner.size();
}

void register_stream_delete_commands(HandlerMap& map) {
  map["xdelex"] = xdelex_command;
  map["xackdel"] = xackdel_command;
}

}  // namespace kvasir
