// Computes the charges (charge.h) from the data, to check the running totals.
#pragma once

#include <cstddef>

#include "keyspace/keyspace.h"

namespace kvasir {

// What Database::key_charge() should be. Visits every element. No long command may be writing a value.
size_t recount_charge(const Database& db);
// Aborts if the charge of a database or slot differs from a recount.
void verify_charges(Keyspace& ks);

}  // namespace kvasir
