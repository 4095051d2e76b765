#include "datatypes/vector_set/vector_set_command.h"

#include <algorithm>
#include <cstring>

namespace kvasir::vec {

bool parse_vector(const Call& call, int* at, std::vector<float>* values) {
  if (*at + 2 > call.argc()) return refuse(call, kInvalidVector);
  const Slice form = call.arg(*at), first = call.arg(*at + 1);
  *at += 2;
  if (equals_nocase(form, "fp32")) {
    if (first.empty() || first.size % sizeof(float) != 0 || first.size > kMaxDimensions * sizeof(float))
      return refuse(call, kInvalidVector);
    values->resize(first.size / sizeof(float));
    memcpy(values->data(), first.data, first.size);
    return true;
  }
  if (!equals_nocase(form, "values")) return refuse(call, kInvalidVector);
  int64_t count = 0;
  if (!parse_in_range(call, *at - 1, 1, std::min<int64_t>(call.argc() - *at, kMaxDimensions), &count,
                      kInvalidVector))
    return false;
  values->resize(static_cast<size_t>(count));
  for (float& value : *values) {
    double number = 0;
    if (!parse_double(call.arg((*at)++), &number)) return refuse(call, kInvalidVector);
    value = static_cast<float>(number);
  }
  return true;
}

bool refuse_dimensions(const Call& call, size_t got, const SetShape& shape) {
  call.reply().errorf("ERR Vector dimension mismatch - got %zu but set has %zu", got, shape.dimensions);
  return false;
}

bool refuse_input_dimensions(const Call& call, size_t got, const SetShape& shape) {
  call.reply().errorf("ERR Input dimension mismatch for projection - got %zu but projection expects %zu", got,
                      shape.input_dimensions);
  return false;
}

}  // namespace kvasir::vec
