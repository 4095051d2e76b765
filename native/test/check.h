// A very small test harness: TEST(name) { CHECK(...); CHECK_EQ(a, b); } and TEST_MAIN() once a file.
// CHECK is the core's and aborts. A failed CHECK_EQ prints both values, and the program ends with status 1.
//
// Many files may share one program, so a file keeps its own names in an anonymous namespace.
// usage: PROGRAM [NAME_test.cc] [part of a case's name]
#pragma once

#include <cstdio>
#include <cstdlib>
#include <functional>
#include <iostream>
#include <string>
#include <vector>

#include "base/check.h"

namespace kvasir::test {

struct Case {
  const char* file;
  const char* name;
  void (*fn)();
};
inline std::vector<Case>& cases() {
  static std::vector<Case> all;
  return all;
}
inline int& failures() {
  static int n = 0;
  return n;
}
struct Register {
  Register(const char* file, const char* name, void (*fn)()) { cases().push_back({file, name, fn}); }
};

inline int run_all(int argc, char** argv) {
  std::string file;
  std::string only;
  for (int i = 1; i < argc; i++) (std::string(argv[i]).ends_with(".cc") ? file : only) = argv[i];
  int ran = 0;
  for (const Case& c : cases()) {
    if (!file.empty() && !("/" + std::string(c.file)).ends_with("/" + file)) continue;
    if (!only.empty() && std::string(c.name).find(only) == std::string::npos) continue;
    const int before = failures();
    c.fn();
    ran++;
    if (failures() != before) std::cerr << "FAILED " << c.name << "\n";
  }
  std::cout << ran << " tests, " << failures() << " failed checks\n";
  return failures() == 0 && ran > 0 ? 0 : 1;
}

}  // namespace kvasir::test

#define TEST(name)                                                                \
  static void test_##name();                                                      \
  static const ::kvasir::test::Register reg_##name(__FILE__, #name, test_##name); \
  static void test_##name()
#define CHECK_EQ(a, b)                                                                                     \
  do {                                                                                                     \
    const auto& va = (a);                                                                                  \
    const auto& vb = (b);                                                                                  \
    if (!(va == vb)) {                                                                                     \
      std::cerr << __FILE__ << ":" << __LINE__ << ": " << #a << " == " << #b << ", have " << va << " and " \
                << vb << "\n";                                                                             \
      ::kvasir::test::failures()++;                                                                        \
    }                                                                                                      \
  } while (0)
#define TEST_MAIN() \
  __attribute__((weak)) int main(int argc, char** argv) { return ::kvasir::test::run_all(argc, argv); }
