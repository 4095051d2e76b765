#include "search/aggregate/functions.h"

#include <cmath>
#include <ctime>

#include "base/math/portable_math.h"
#include "search/index/field_values.h"
#include "search/index/text.h"
#include "search/work.h"

namespace kvasir::search {

namespace {

using Args = std::span<const Value>;

Slice require_text(const Value& value, Arena& arena) {
  if (value.is_list()) fail("Could not convert a list to a string");
  return value.to_text(arena);
}

Value count_value(size_t n) { return Value::computed(static_cast<double>(n)); }

template <double (*F)(double)>
Value math_function(Args args, Arena& /*arena*/) {
  double x = 0;
  return Value::computed(args[0].to_number(&x) ? F(x) : NAN);
}

// --- strings ---

Value upper_function(Args args, Arena& arena) {
  return Value::text(arena.copy(uppercase(require_text(args[0], arena))));
}

Value lower_function(Args args, Arena& arena) {
  return Value::text(arena.copy(lowercase(require_text(args[0], arena))));
}

Value starts_with_function(Args args, Arena& arena) {
  return Value::boolean(require_text(args[0], arena).view().starts_with(require_text(args[1], arena).view()));
}

// Counts the occurrences.
Value contains_function(Args args, Arena& arena) {
  const Slice text = require_text(args[0], arena), part = require_text(args[1], arena);
  if (part.empty()) return count_value(text.size + 1);
  size_t n = 0;
  for (const char* at = text.data;
       (at = static_cast<const char*>(
            memmem(at, static_cast<size_t>(text.end() - at), part.data, part.size))) != nullptr;
       at++)
    n++;
  return count_value(n);
}

// A negative offset counts from the end, and a negative length leaves out that many bytes at the end.
Value substring_function(Args args, Arena& arena) {
  const Slice text = require_text(args[0], arena);
  const auto size = static_cast<double>(text.size);
  double offset = std::trunc(require_number(args[1])), length = std::trunc(require_number(args[2]));
  if (offset < 0) offset += size;
  if (length < 0) length += size - offset;
  if (!(offset >= 0 && offset < size && length > 0)) return Value::text("");
  return Value::text(
      {text.data + static_cast<size_t>(offset), static_cast<size_t>(std::min(length, size - offset))});
}

Value format_function(Args args, Arena& arena) {
  if (!args[0].exists()) return Value::null();
  const Slice format = require_text(args[0], arena);
  std::string text;
  for (size_t at = 0, used = 1; at < format.size; at++) {
    if (format[at] != '%') {
      text.push_back(format[at]);
      continue;
    }
    at++;
    const char specifier = at < format.size ? format[at] : '\0';
    if (specifier == '%') {
      text.push_back('%');
    } else if (specifier != 's') {
      fail("Unknown format specifier passed");
    } else if (used == args.size()) {
      fail("Not enough arguments for format");
    } else {
      const Value& value = args[used++];
      const Slice part = value.exists() ? require_text(value, arena) : "(null)";
      Work::require_room(arena.bytes() + text.size() + part.size);
      text.append(part.view());
    }
  }
  return Value::text(arena.copy(text));
}

Value split_function(Args args, Arena& arena) {
  const std::string_view text = require_text(args[0], arena).view();
  const std::string_view separators = args.size() > 1 ? require_text(args[1], arena).view() : ",";
  const std::string_view blanks = args.size() > 2 ? require_text(args[2], arena).view() : " ";
  Vector<Value> parts;
  for (size_t at = 0; at < text.size();) {
    const size_t end = std::min(text.find_first_of(separators, at), text.size());
    const std::string_view part = text.substr(at, end - at);
    if (const size_t first = part.find_first_not_of(blanks); first != std::string_view::npos)
      parts.push_back(Value::text(part.substr(first, part.find_last_not_of(blanks) + 1 - first)));
    Work::require_room(parts.size() * sizeof(Value));
    at = end + 1;
  }
  return Value::list(parts).copy_to(arena);
}

// --- times, which are Unix seconds in UTC ---

constexpr const char* kIsoTimeFormat = "%FT%TZ";

bool to_calendar(const Value& value, tm* out) {
  constexpr double kEndOfYear9999 = 253402300800;
  double seconds = 0;
  if (!value.to_number(&seconds) || !(seconds >= 0 && seconds < kEndOfYear9999)) return false;
  const auto whole = static_cast<time_t>(seconds);
  return gmtime_r(&whole, out) != nullptr;
}

template <int tm::* Part, int Base = 0>
Value time_part_function(Args args, Arena& /*arena*/) {
  tm t{};
  return to_calendar(args[0], &t) ? Value::computed(t.*Part + Base) : Value::null();
}

// Rounds down to the start of a minute (1), hour (2), day (3) or month (4).
template <int Level>
Value time_start_function(Args args, Arena& /*arena*/) {
  tm t{};
  if (!to_calendar(args[0], &t)) return Value::null();
  t.tm_sec = 0;
  if (Level > 1) t.tm_min = 0;
  if (Level > 2) t.tm_hour = 0;
  if (Level > 3) t.tm_mday = 1;
  return Value::computed(static_cast<double>(timegm(&t)));
}

Value format_time_function(Args args, Arena& arena) {
  tm t{};
  if (!to_calendar(args[0], &t)) return Value::null();
  const std::string format = args.size() > 1 ? require_text(args[1], arena).str() : kIsoTimeFormat;
  char text[1024];
  const size_t size = strftime(text, sizeof text, format.c_str(), &t);
  return size == 0 ? Value::null() : Value::text(arena.copy({text, size}));
}

Value parse_time_function(Args args, Arena& arena) {
  tm t{};
  t.tm_mday = 1;
  if (strptime(require_text(args[0], arena).str().c_str(), require_text(args[1], arena).str().c_str(), &t) ==
      nullptr)
    return Value::null();
  return Value::computed(static_cast<double>(timegm(&t)));
}

// Each of the two points is one string or two numbers. The result is in metres, rounded to centimetres.
Value geo_distance_function(Args args, Arena& /*arena*/) {
  geo::Point points[2];
  size_t at = 0;
  for (geo::Point& point : points) {
    if (at < args.size() && args[at].is_text() && parse_point(args[at].bytes(), &point)) {
      at++;
    } else if (at + 1 < args.size() && args[at].to_number(&point.longitude) &&
               args[at + 1].to_number(&point.latitude)) {
      at += 2;
    } else {
      return Value::computed(NAN);
    }
  }
  return Value::computed(at < args.size() ? NAN
                                          : std::round(geo::distance(points[0], points[1]) * 100) / 100);
}

constexpr Function kFunctions[] = {
    {"exists", 1, 1, [](Args args, Arena&) { return Value::boolean(args[0].exists()); }, true},
    {"abs", 1, 1, math_function<fabs>},
    {"ceil", 1, 1, math_function<ceil>},
    {"floor", 1, 1, math_function<floor>},
    {"exp", 1, 1, math_function<portable_exp>},
    {"log", 1, 1, math_function<portable_log>},
    {"log2", 1, 1, math_function<portable_log2>},
    {"sqrt", 1, 1, math_function<sqrt>},
    {"upper", 1, 1, upper_function},
    {"lower", 1, 1, lower_function},
    {"startswith", 2, 2, starts_with_function},
    {"contains", 2, 2, contains_function},
    {"strlen", 1, 1, [](Args args, Arena& arena) { return count_value(require_text(args[0], arena).size); }},
    {"substr", 3, 3, substring_function},
    {"format", 1, kMaxExpressionTerms, format_function, true},
    {"split", 1, 3, split_function},
    {"to_number", 1, 1, [](Args args, Arena&) { return Value::computed(require_number(args[0])); }},
    {"to_str", 1, 1, [](Args args, Arena& arena) { return Value::text(require_text(args[0], arena)); }},
    {"timefmt", 1, 2, format_time_function},
    {"parsetime", 2, 2, parse_time_function},
    {"minute", 1, 1, time_start_function<1>},
    {"hour", 1, 1, time_start_function<2>},
    {"day", 1, 1, time_start_function<3>},
    {"month", 1, 1, time_start_function<4>},
    {"dayofweek", 1, 1, time_part_function<&tm::tm_wday>},
    {"dayofmonth", 1, 1, time_part_function<&tm::tm_mday>},
    {"dayofyear", 1, 1, time_part_function<&tm::tm_yday>},
    {"monthofyear", 1, 1, time_part_function<&tm::tm_mon>},
    {"year", 1, 1, time_part_function<&tm::tm_year, 1900>},
    {"geodistance", 2, 4, geo_distance_function},
};

}  // namespace

const Function* find_function(Slice name) {
  for (const Function& function : kFunctions) {
    if (equals_nocase(name, function.name)) return &function;
  }
  return nullptr;
}

double require_number(const Value& value) {
  double x = 0;
  if (!value.to_number(&x)) fail("Could not convert value to a number");
  return x;
}

}  // namespace kvasir::search
