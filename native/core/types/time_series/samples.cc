#include "types/time_series/samples.h"

namespace kvasir::ts {

std::span<const Chunk> Samples::chunks_in(Span span) const {
  if (span.from > span.to) return {};
  const auto begin =
      std::ranges::partition_point(chunks_, [&](const Chunk& c) { return c.last().time < span.from; });
  return {begin, std::partition_point(begin, chunks_.end(),
                                      [&](const Chunk& c) { return c.first().time <= span.to; })};
}

size_t Samples::count(Span span) const {
  size_t n = 0;
  std::vector<Sample> decoded;
  for (const Chunk& chunk : chunks_in(span)) {
    if (span.contains(chunk.first().time) && span.contains(chunk.last().time)) {
      n += chunk.size();
    } else {
      chunk.decode(&decoded, span);
      n += decoded.size();
    }
  }
  return n;
}

std::optional<double> Samples::find(Time time) const {
  if (empty() || time > last().time) return std::nullopt;
  if (time == last().time) return last().value;
  std::optional<double> found;
  scan({time, time}, false, [&](Sample s) {
    found = s.value;
    return false;
  });
  return found;
}

std::optional<Sample> Samples::find_number(Span span, bool reverse) const {
  std::optional<Sample> found;
  scan(span, reverse, [&](Sample s) {
    if (!std::isnan(s.value)) found = s;
    return !found;
  });
  return found;
}

void Samples::push(Chunk chunk) {
  DCHECK(empty() || chunk.first().time > last().time);
  data_bytes_ += chunk.data().size;
  chunks_.push_back(std::move(chunk));
}

void Samples::append(Sample sample) {
  const size_t before = empty() ? 0 : chunks_.back().data().size;
  if (empty() || !chunks_.back().append(sample, chunk_bytes)) return push({sample, compressed});
  data_bytes_ += chunks_.back().data().size - before;
}

void Samples::replace(size_t at, size_t count, std::span<const Sample> samples) {
  const auto encode = [&](size_t split) {
    Samples encoded;
    encoded.chunk_bytes = chunk_bytes;
    encoded.compressed = compressed;
    for (size_t i = 0; i < samples.size(); i++)
      i == split ? encoded.push({samples[i], compressed}) : encoded.append(samples[i]);
    return encoded;
  };
  Samples fresh = encode(0);
  // Without room in both halves, each further late sample would split off a tiny chunk.
  if (fresh.chunks_.size() == 2) fresh = encode(samples.size() / 2);
  data_bytes_ += fresh.data_bytes_;
  for (size_t i = at; i < at + count; i++) data_bytes_ -= chunks_[i].data().size;
  const size_t reused = std::min(count, fresh.chunks_.size());
  const auto rest = std::move(fresh.chunks_.begin(), fresh.chunks_.begin() + reused, chunks_.begin() + at);
  chunks_.insert(chunks_.erase(rest, rest + (count - reused)), fresh.chunks_.begin() + reused,
                 fresh.chunks_.end());
  if (chunks_.size() < chunks_.capacity() / 4) chunks_ = Vector<Chunk>(chunks_);
}

void Samples::put(Sample sample) {
  if (empty() || sample.time > last().time) return append(sample);
  Chunk& chunk = chunks_[chunks_in({sample.time, kMaxTime}).data() - chunks_.data()];
  if (sample.time > chunk.first().time) {
    if (std::optional<Chunk> changed = chunk.with(sample, chunk_bytes)) {
      data_bytes_ = data_bytes_ - chunk.data().size + changed->data().size;
      chunk = std::move(*changed);
      return;
    }
  }
  std::vector<Sample> decoded;
  chunk.decode(&decoded);
  const auto place = std::ranges::lower_bound(decoded, sample.time, {}, &Sample::time);
  if (place->time == sample.time) {
    *place = sample;
  } else {
    decoded.insert(place, sample);
  }
  replace(&chunk - chunks_.data(), 1, decoded);
}

void Samples::put_all(std::vector<Sample> added) {
  if (added.empty()) return;
  // Of the samples with one time, the one to keep now comes first.
  std::reverse(added.begin(), added.end());
  std::stable_sort(added.begin(), added.end(), [](Sample a, Sample b) { return a.time < b.time; });
  Samples old;
  old.chunks_.swap(chunks_);
  data_bytes_ = 0;
  const auto append_if_new = [&](Sample sample) {
    if (empty() || sample.time > last().time) append(sample);
  };
  auto next = added.begin();
  old.scan({}, false, [&](Sample sample) {
    for (; next != added.end() && next->time <= sample.time; ++next) append_if_new(*next);
    append_if_new(sample);
    return true;
  });
  std::for_each(next, added.end(), append_if_new);
}

size_t Samples::erase(Span span) {
  const size_t erased = count(span);
  if (erased == 0) return 0;
  const std::span<const Chunk> chunks = chunks_in(span);
  std::vector<Sample> kept, last_chunk;
  chunks.front().decode(&kept, {0, span.from - 1});
  chunks.back().decode(&last_chunk);
  kept.insert(kept.end(), std::ranges::upper_bound(last_chunk, span.to, {}, &Sample::time), last_chunk.end());
  replace(chunks.data() - chunks_.data(), chunks.size(), kept);
  return erased;
}

void Samples::drop_chunks_before(Time time) {
  size_t count = 0;
  while (count < chunks_.size() && chunks_[count].last().time < time) count++;
  if (count > 0) replace(0, count, {});
}

void Samples::defrag(size_t chunk, Relocator& relocator) {
  if (chunk == 0 && relocator.should_move(chunks_.data())) chunks_ = Vector<Chunk>(chunks_);
  chunks_[chunk].defrag(relocator);
}

}  // namespace kvasir::ts
