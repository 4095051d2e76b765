#include "datatypes/time_series/selection.h"

#include "datatypes/time_series/rules.h"

namespace kvasir::ts {

Selection::Selection(const Call& call, std::vector<Matcher> matchers, Needs needs)
    : ks_(call.ks()),
      db_(call.db()),
      matchers_(std::move(matchers)),
      needs_(needs),
      expired_before_ms_(ks_.ignore_expiry ? INT64_MIN : ks_.now_ms),
      touches_(needs.is_access && !ks_.no_touch) {
  const std::vector<std::string_view> keys = find_candidates(db_, matchers_);
  candidates_.reserve(keys.size());
  for (const std::string_view key : keys) {
    candidates_.push_back({keys_.size(), key.size()});
    keys_.append(key);
  }
}

bool Selection::check_permissions(const Call& call) {
  if (!is_restricted(call)) return true;
  for (Candidate& candidate : candidates_) {
    const Slice key = key_of(candidate);
    candidate.is_live = may_use(call, key, kKeyAccess);
    if (!needs_.is_access || (candidate.is_live && !needs_.latest)) continue;
    const Entry* const e = find_entry(key);
    if (!matches(e)) continue;
    if (!candidate.is_live) {
      log_denied_key(call, key);
      call.reply().error(
          "NOPERM TSDB: current user doesn't have read permission to one or more keys that match the "
          "specified "
          "filter");
      return false;
    }
    if (!check_source(call, *e)) return false;
  }
  return true;
}

bool Selection::matches(const Entry* e) const {
  const Series* const series = series_in(e);
  return series != nullptr && (e->expire_ms() == kNoExpiry || e->expire_ms() >= expired_before_ms_) &&
         std::ranges::all_of(matchers_, [&](const Matcher& m) { return m.matches(series->labels); });
}

RangeInput Selection::read(const Entry& e) const {
  const Samples& samples = as_series(e.collection()).samples;
  return {e, needs_.newest && !samples.empty() ? Span{samples.last().time, kMaxTime} : needs_.reach,
          needs_.latest ? open_bucket_of(ks_, db_, e) : std::nullopt};
}

std::optional<RangeInput> Selection::peek(size_t i) {
  Candidate& candidate = candidates_[i];
  if (candidate.copy != nullptr) return *candidate.copy;
  if (!candidate.is_live) return std::nullopt;
  const Entry* const e = find_entry(key(i));
  DCHECK(series_in(e) != nullptr);
  candidate.is_live = matches(e);
  return candidate.is_live ? std::optional(read(*e)) : std::nullopt;
}

std::optional<RangeInput> Selection::take(size_t i) {
  std::optional<RangeInput> input = peek(i);
  Candidate& candidate = candidates_[i];
  if (candidate.is_live && touches_)
    ks_.lookup_read(db_, ks_.ref(db_, key(i)),
                    Keyspace::kNoStats | Keyspace::kNoExpire | Keyspace::kNoNotify);
  candidate.is_live = false;
  candidate.copy.reset();
  return input;
}

void Selection::preserve(const Entry& e) {
  const auto found = std::ranges::lower_bound(candidates_, e.key().view(), {},
                                              [&](const Candidate& c) { return key_of(c).view(); });
  if (found == candidates_.end() || key_of(*found) != e.key()) return;
  if (!std::exchange(found->is_live, false) || !matches(&e)) return;
  found->copy = std::make_unique<RangeInput>(read(e));
  found->copy->detach();
}

void Selection::before_change(const Database& db, const Entry& e) {
  if (&db != &db_ || e.type() != kSeries) return;
  preserve(e);
  if (!needs_.latest) return;
  for (const Rule& rule : as_series(e.collection()).rules) {
    if (const Entry* const destination = find_entry(rule.destination.slice())) preserve(*destination);
  }
}

}  // namespace kvasir::ts
