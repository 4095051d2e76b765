// The functions that expressions can call.
#pragma once

#include <span>

#include "search/query/value.h"

namespace kvasir::search {

struct Function {
  const char* name;
  size_t least_arguments, most_arguments;
  Value (*call)(std::span<const Value> args, Arena& arena);
  // Otherwise the result is null if an argument does not exist, and `call` is not called.
  bool takes_null = false;
};

// nullptr if there is none of this name, in any case.
const Function* find_function(Slice name);

// Fails unless the value is a number or reads as one.
double require_number(const Value& value);

}  // namespace kvasir::search
