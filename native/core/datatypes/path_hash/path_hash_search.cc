// The searches by prefix: PHPREFIXES, PHPATHSCAN, PHPATHCOUNT.
#include <algorithm>
#include <charconv>
#include <string>

#include "commands/slicing.h"
#include "datatypes/path_hash/path_hash_command.h"

namespace kvasir::path_hash {

namespace {

struct PrefixesOptions {
  static constexpr int64_t kUnset = -1;
  bool lengths = false, all_fields = false, exclude_self = false;
  FieldGroup selected;
  int64_t count = kUnset, longest = kUnset;
  [[nodiscard]] bool with_values() const { return all_fields || selected.count > 0; }
};

bool parse_prefixes_options(const Call& call, PrefixesOptions* o) {
  for (int i = 3; i < call.argc(); i++) {
    const Slice word = call.arg(i);
    const bool more = i + 1 < call.argc();
    if (!o->lengths && equals_nocase(word, "lengths")) {
      o->lengths = true;
    } else if (!o->exclude_self && equals_nocase(word, "excludeself")) {
      o->exclude_self = true;
    } else if (!o->with_values() && equals_nocase(word, "withvalues")) {
      o->all_fields = true;
    } else if (!o->with_values() && equals_nocase(word, "fields")) {
      if (!parse_fields(call, i, 1, &o->selected)) return false;
      i += 1 + o->selected.count;
    } else if (more && o->count == PrefixesOptions::kUnset && equals_nocase(word, "count")) {
      if (!parse_at_least(call, ++i, 1, &o->count)) return false;
    } else if (more && o->longest == PrefixesOptions::kUnset && equals_nocase(word, "maxpathlen")) {
      if (!parse_at_least(call, ++i, 0, &o->longest)) return false;
    } else {
      return refuse_syntax(call);
    }
  }
  return true;
}

// PHPREFIXES key query [LENGTHS] [WITHVALUES | FIELDS n field ...] [COUNT n] [MAXPATHLEN n] [EXCLUDESELF]
void phprefixes_command(Call& call) {
  PrefixesOptions o;
  if (!parse_prefixes_options(call, &o)) return;
  const FoundValue found = read_key(call);
  if (found.wrong) return;
  const Slice query = call.arg(2);
  int64_t longest = static_cast<int64_t>(query.size) - (o.exclude_self ? 1 : 0);
  if (o.longest != PrefixesOptions::kUnset) longest = std::min(longest, o.longest);
  Reply& reply = call.reply();
  const Output::Mark mark = reply.begin_aggregate();
  int64_t matches = 0;
  for (; found && longest >= 0 && matches != o.count; matches++, longest--) {
    const PathHash::Place place =
        PathHash::of(found.collection()).longest_prefix_of({query.data, static_cast<size_t>(longest)});
    if (!place) break;
    const Slice path = place.key()->bytes();
    longest = static_cast<int64_t>(path.size);
    if (o.with_values()) reply.array(2);
    o.lengths ? reply.integer(longest) : reply.bulk(path);
    if (o.all_fields) {
      reply_all_fields(reply, place.value());
    } else if (o.with_values()) {
      reply.array(o.selected.count);
      reply_selected(call, place, o.selected);
    }
  }
  reply.end_array(mark, matches);
}

// As in Valkey, a cursor other than 0 is this prefix followed by the last returned path in hexadecimal.
constexpr std::string_view kCursorTag = "1:";

std::string encode_path_cursor(Slice path) {
  constexpr std::string_view kDigits = "0123456789abcdef";
  std::string cursor(kCursorTag);
  for (const char c : path.view()) {
    const auto byte = static_cast<uint8_t>(c);
    cursor += {kDigits[byte / 16], kDigits[byte % 16]};
  }
  return cursor;
}

bool decode_path_cursor(Slice cursor, std::string* path) {
  if (!cursor.view().starts_with(kCursorTag) || cursor.size % 2 != 0) return false;
  for (const char* at = cursor.data + kCursorTag.size(); at != cursor.end(); at += 2) {
    uint8_t byte = 0;
    if (std::from_chars(at, at + 2, byte, 16).ptr != at + 2) return false;
    path->push_back(static_cast<char>(byte));
  }
  return true;
}

// PHPATHSCAN key cursor [PREFIX prefix] [COUNT count]
void phpathscan_command(Call& call) {
  FilterAndCount options;
  if (!parse_filter_and_count(call, 3, "prefix", &options)) return;
  const Slice prefix = options.filter.value_or("");
  const bool resumes = call.arg(2) != "0";
  std::string previous;
  if (resumes && !decode_path_cursor(call.arg(2), &previous)) return call.reply().error("ERR invalid cursor");
  if (resumes && !previous.starts_with(prefix.view()))
    return call.reply().error("ERR cursor does not belong to the requested prefix");
  const FoundValue found = read_key(call);
  if (found.wrong) return;
  if (!found) {
    call.reply().array(2);
    call.reply().bulk("0");
    return call.reply().array(0);
  }
  const PathHash& value = PathHash::of(found.collection());
  const PathHash::Place first = resumes ? value.after(previous) : value.at_or_after(prefix);
  const PathHash::Place end = value.end_of(prefix);
  const size_t most = std::min(static_cast<size_t>(options.count), value.paths());
  reply_from(call, *found.entry, most, value.paths(), [first, end, most](Reply& reply) {
    YieldPoints points;
    PathHash::Place stop = first, last;
    int64_t count = 0;
    for (; stop != end && static_cast<size_t>(count) < most; stop.next(), count++) {
      last = stop;
      points.pass();
    }
    reply.array(2);
    reply.bulk(stop == end ? "0" : encode_path_cursor(last.key()->bytes()));
    reply.array(count);
    for (PathHash::Place place = first; place != stop; place.next()) {
      reply.bulk(place.key()->bytes());
      points.pass();
    }
  });
}

// PHPATHCOUNT key [PREFIX prefix]
void phpathcount_command(Call& call) {
  const bool filtered = call.argc() == 4 && equals_nocase(call.arg(2), "prefix");
  if (!filtered && call.argc() != 2) return call.syntax_error();
  const FoundValue found = read_key(call);
  if (found.wrong) return;
  const Slice prefix = filtered ? call.arg(3) : Slice();
  const size_t count = found ? PathHash::of(found.collection()).starting_with(prefix).size : 0;
  call.reply().integer(static_cast<int64_t>(count));
}

}  // namespace

void register_search_commands(HandlerMap& map) {
  map["phprefixes"] = phprefixes_command;
  map["phpathscan"] = phpathscan_command;
  map["phpathcount"] = phpathcount_command;
}

}  // namespace kvasir::path_hash
