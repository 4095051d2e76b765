// The input is a FILTER expression, then optionally a newline and attributes. Checks that parentheses and a
// double negation do not change the verdict of a valid expression.
#include <string>
#include <string_view>

#include "types/vector/attribute_filter.h"

using namespace kvasir;

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string_view input(reinterpret_cast<const char*>(data), size);
  const size_t newline = input.find('\n');
  const std::string_view expression = input.substr(0, newline);
  const vec::AttributeFilter filter(expression);
  if (const std::optional<size_t> offset = filter.error_offset()) {
    CHECK(*offset <= expression.size());
    return 0;
  }
  const Slice attributes = newline == std::string_view::npos
                               ? Slice(R"({"a":1,"b":"x","c":[1,"x",null,[]],"d":null,"e":{},"f":true})")
                               : Slice(input.substr(newline + 1));
  const bool accepted = filter.accepts(attributes);
  // The longer expression may exceed the limits.
  const vec::AttributeFilter wrapped("not not (" + std::string(expression) + ")");
  CHECK(wrapped.error_offset() || wrapped.accepts(attributes) == accepted);
  return 0;
}
