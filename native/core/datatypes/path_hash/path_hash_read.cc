// The reads of exact paths: PHGET, PHMGET, PHGETALL, PHPATHEXISTS, PHSCAN.
#include <string>

#include "base/strings/glob.h"
#include "commands/scan_args.h"
#include "commands/slicing.h"
#include "datatypes/path_hash/path_hash_command.h"

namespace kvasir::path_hash {

namespace {

void reply_field_value(Reply& reply, const HashValue& value) {
  char digits[kInt64Chars + 1];
  value.buffer != nullptr ? reply.bulk(value.buffer, value.text) : reply.bulk(value.str(digits));
}

void phget_command(Call& call) {
  const FoundValue found = read_key(call);
  if (found.wrong) return;
  const FieldGroup group{call.arg(2), 3, call.argc() - 3};
  call.reply().array(group.count);
  reply_selected(call, find_path(found, group.path), group);
}

void phmget_command(Call& call) {
  std::vector<FieldGroup> groups;
  if (!parse_groups(call, 1, &groups)) return;
  const FoundValue found = read_key(call);
  if (found.wrong) return;
  int64_t total = 0;
  for (const FieldGroup& group : groups) total += group.count;
  call.reply().array(total);
  for (const FieldGroup& group : groups) reply_selected(call, find_path(found, group.path), group);
}

void phgetall_command(Call& call) {
  const FoundValue found = read_key(call);
  if (found.wrong) return;
  const PathHash::Place place = find_path(found, call.arg(2));
  if (!place) return call.reply().map(0);
  const CollectionView hash = place.value();
  reply_from(call, *found.entry, hash_size(hash), PathHash::of(found.collection()).fields(),
             [hash](Reply& reply) { reply_all_fields(reply, hash); });
}

void phpathexists_command(Call& call) {
  const FoundValue found = read_key(call);
  if (!found.wrong) call.reply().integer(find_path(found, call.arg(2)) ? 1 : 0);
}

// PHSCAN key path cursor [MATCH pattern] [COUNT count]
void phscan_command(Call& call) {
  ScanOptions scan;
  FilterAndCount options;
  if (!parse_scan_cursor(call, 3, &scan) || !parse_filter_and_count(call, 4, "match", &options)) return;
  const FoundValue found = read_key(call);
  if (found.wrong) return;
  const PathHash::Place place = find_path(found, call.arg(2));
  const bool big = place && place.value().encoding == Encoding::kHashtable;
  std::vector<const HashField*> sampled;
  uint64_t cursor = 0;
  if (big) {
    constexpr int64_t kStepsPerField = 10;
    cursor = scan.cursor;
    int64_t steps = 0;
    do {
      cursor = hash_scan(place.value(), {}, cursor, [&](const HashField* f) { sampled.push_back(f); });
    } while (cursor != 0 && ++steps / kStepsPerField < options.count && std::ssize(sampled) < options.count);
  }
  Reply& reply = call.reply();
  reply.array(2);
  reply.bulk(std::to_string(cursor));
  const Output::Mark mark = reply.begin_aggregate();
  int64_t words = 0;
  const auto emit = [&](const Slice& field, const HashValue& value) {
    if (options.filter && *options.filter != "*" && !glob_match(*options.filter, field)) return;
    reply.bulk(field);
    reply_field_value(reply, value);
    words += 2;
  };
  for (const HashField* f : sampled) emit(f->field(), HashValue(*f));
  if (place && !big) hash_for_each(place.value(), {}, emit);
  reply.end_array(mark, words);
}

}  // namespace

void reply_selected(const Call& call, const PathHash::Place& place, const FieldGroup& group) {
  for (int i = group.first; i < group.first + group.count; i++) {
    HashValue value;
    const bool exists = place && hash_get(place.value(), call.arg(i), {}, &value);
    exists ? reply_field_value(call.reply(), value) : call.reply().null();
  }
}

void reply_all_fields(Reply& reply, CollectionView hash) {
  reply.map(static_cast<int64_t>(hash_size(hash)));
  YieldPoints points;
  hash_for_each(hash, {}, [&](const Slice& field, const HashValue& value) {
    reply.bulk(field);
    reply_field_value(reply, value);
    points.pass();
  });
}

void register_read_commands(HandlerMap& map) {
  map["phget"] = phget_command;
  map["phmget"] = phmget_command;
  map["phgetall"] = phgetall_command;
  map["phpathexists"] = phpathexists_command;
  map["phscan"] = phscan_command;
}

}  // namespace kvasir::path_hash
