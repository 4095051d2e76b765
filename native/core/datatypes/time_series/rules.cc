#include "datatypes/time_series/rules.h"

#include <unordered_set>

#include "datatypes/time_series/descriptor.h"

namespace kvasir::ts {

namespace {

// A restored value can name any key.
bool can_link(const Keyspace& ks, int db, Slice a, Slice b) {
  if (a == b) return false;
  if (ks.slot_of(db, a) == ks.slot_of(db, b)) return true;
  if (ks.standalone_replay == StandaloneReplay::kNone) return false;
  ks.standalone_replay = StandaloneReplay::kHasCrossedSlots;
  return true;
}

const Series* peek_other(const Keyspace& ks, Database& db, Slice own, const Text& other) {
  if (!can_link(ks, db.id(), own, other.slice())) return nullptr;
  const Entry* const e = db.find(ks.ref(db, other.slice()));
  return e == nullptr || ks.expired(*e) ? nullptr : series_in(e);
}

// Calls visit(std::string_view) with the other key of each linked rule from or to this key.
template <class Visit>
void for_each_link(const Keyspace& ks, Database& db, Slice key, const Visit& visit) {
  const Series* const series = series_in(db.find(ks.ref(db, key)));
  if (series == nullptr) return;
  for (const Text& name : series->source) {
    const Series* const source = peek_other(ks, db, key, name);
    if (source != nullptr && source->rule_for(key) != nullptr) visit(name);
  }
  for (const Rule& rule : series->rules) {
    const Series* const destination = peek_other(ks, db, key, rule.destination);
    if (destination != nullptr && destination->has_source(key)) visit(rule.destination);
  }
}

// Calls use(KeyWriter&, const Series&) if the other key is a series, and returns its result.
template <class Use>
bool open_other(const Call& call, Slice own, const Text& other, const Use& use) {
  if (!can_link(call.ks(), call.client.db, own, other.slice())) return false;
  KeyWriter key = write_key(call, call.ks().ref(call.client.db, other.slice()));
  const Series* const series = series_in(key.entry());
  return series != nullptr && use(key, *series);
}

template <class Edit>
void edit_destination(const Call& call, Slice source, const Rule& rule, const char* event, const Edit& edit) {
  open_other(call, source, rule.destination, [&](KeyWriter& key, const Series& series) {
    if (!series.has_source(source)) return false;
    edit(as_series(key.edit()));
    key.changed_uncounted();
    key.add_event(kNotifyGeneric, event);
    return true;
  });
}

void rewrite_bucket(const Series& source, const Rule& rule, Time time, Series& destination) {
  const Span bucket = rule.buckets.around(time);
  if (bucket.to >= source.samples.last().time) return;
  const Accumulator state = source.aggregate(rule.state.kind, bucket);
  if (!state.empty()) destination.put({bucket.from, state.result()});
}

}  // namespace

bool is_linked(const Call& call, const Entry& source, const Rule& rule) {
  const Series* const destination = peek_other(call.ks(), call.db(), source.key(), rule.destination);
  return destination != nullptr && destination->has_source(source.key());
}

const Rule* rule_into(const Keyspace& ks, Database& db, const Entry& destination) {
  const Series& series = as_series(destination.collection());
  const Series* const source =
      series.source.empty() ? nullptr : peek_other(ks, db, destination.key(), series.source[0]);
  return source == nullptr ? nullptr : source->rule_for(destination.key());
}

std::optional<Sample> open_bucket_of(const Keyspace& ks, Database& db, const Entry& destination) {
  const Rule* const rule = rule_into(ks, db, destination);
  const Samples& samples = as_series(destination.collection()).samples;
  if (rule == nullptr || !rule->has_started() || (!samples.empty() && rule->open.from <= samples.last().time))
    return std::nullopt;
  return Sample{rule->open.from, rule->state.result()};
}

bool check_source(const Call& call, const Entry& destination) {
  return !is_restricted(call) || rule_into(call, destination) == nullptr ||
         check_linked_key(call, as_series(destination.collection()).source[0].slice(), kKeyAccess);
}

bool check_destinations(const Call& call, const Entry& source) {
  return !is_restricted(call) ||
         std::ranges::all_of(as_series(source.collection()).rules, [&](const Rule& rule) {
           return !is_linked(call, source, rule) ||
                  check_linked_key(call, rule.destination.slice(), kKeyUpdate);
         });
}

void settle_links(const Call& call, const Entry& e) {
  const auto settle = [&](const Text& other) {
    open_other(call, e.key(), other, [](KeyWriter&, const Series&) { return true; });
  };
  const Series& series = as_series(e.collection());
  for (const Text& key : series.source) settle(key);
  for (const Rule& rule : series.rules) settle(rule.destination);
}

void discard_unlinked_rules(const Call& call, KeyWriter& source) {
  std::erase_if(as_series(source.edit()).rules,
                [&](const Rule& rule) { return !is_linked(call, *source.entry(), rule); });
}

void compact_appended(const Call& call, KeyWriter& source) {
  Series& series = as_series(source.edit());
  for (Rule& rule : series.rules) {
    if (const std::optional<Sample> closed = rule.advance(series.samples.last()))
      edit_destination(call, source.name(), rule, "ts.add:dest",
                       [sample = *closed](Series& destination) { destination.put(sample); });
  }
}

void compact_changed(const Call& call, KeyWriter& source, Time time) {
  Series& series = as_series(source.edit());
  for (Rule& rule : series.rules) {
    if (rule.buckets.around(time).contains(series.samples.last().time)) {
      series.reopen(rule);
    } else {
      edit_destination(call, source.name(), rule, "ts.add:dest",
                       [&](Series& destination) { rewrite_bucket(series, rule, time, destination); });
    }
  }
}

void compact_erased(const Call& call, KeyWriter& source, Span span) {
  Series& series = as_series(source.edit());
  for (Rule& rule : series.rules) {
    const Time was_open = rule.open.from;
    if (span.to >= was_open) series.reopen(rule);
    edit_destination(call, source.name(), rule, "ts.del", [&](Series& destination) {
      destination.erase({rule.buckets.around(span.from).from, span.to});
      if (series.samples.empty()) return;
      if (rule.open.from < was_open) destination.erase(rule.open);
      for (const Time edge : {span.from, span.to}) rewrite_bucket(series, rule, edge, destination);
    });
  }
}

void relink_renamed(const Call& call, Slice from, Slice to) {
  const auto relink_destination = [&](KeyWriter& key, const Series& destination) {
    if (!destination.has_source(from)) return false;
    as_series(key.edit()).source[0] = Text(to);
    key.changed_uncounted();
    return true;
  };
  const auto relink_source = [&](KeyWriter& key, const Series& source) {
    if (source.rule_for(from) == nullptr) return false;
    Vector<Rule>& rules = as_series(key.edit()).rules;
    std::erase_if(rules, [&](const Rule& rule) { return rule.destination.slice() == to; });
    for (Rule& rule : rules) {
      if (rule.destination.slice() == from) rule.destination = Text(to);
    }
    key.changed_uncounted();
    return true;
  };
  KeyWriter renamed = write_key(call, call.ks().ref(call.client.db, to), Lookup::kRaw);
  Series& series = as_series(renamed.edit());
  std::erase_if(series.rules, [&](const Rule& rule) {
    return !open_other(call, to, rule.destination, relink_destination);
  });
  std::erase_if(series.source, [&](const Text& key) { return !open_other(call, to, key, relink_source); });
  renamed.changed_uncounted();
}

std::vector<std::string> find_linked_series(const Keyspace& ks, Database& db,
                                            std::span<const std::string> keys) {
  if (db.collections(kSeries) == 0) return {};
  std::vector<std::string_view> all(keys.begin(), keys.end());
  std::unordered_set<std::string_view> seen(keys.begin(), keys.end());
  for (size_t i = 0; i < all.size(); i++) {
    for_each_link(ks, db, all[i], [&](std::string_view other) {
      if (seen.insert(other).second) all.push_back(other);
    });
  }
  return {all.begin() + std::ssize(keys), all.end()};
}

}  // namespace kvasir::ts
