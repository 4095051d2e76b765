// Functions whose results are the same on every machine, unlike the C library's. They compute with about 100
// bits from IEEE 754's basic operations, so they are correctly rounded almost always.
#pragma once

namespace kvasir {

double portable_log(double x);
double portable_log2(double x);
double portable_exp(double x);
double portable_pow(double x, double y);

}  // namespace kvasir
