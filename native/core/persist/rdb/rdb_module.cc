#include "persist/rdb/rdb_module.h"

#include "base/check.h"

namespace kvasir {

namespace {

constexpr std::string_view kModuleLetters =
    "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";

}  // namespace

uint64_t rdb_module_id(std::string_view name, unsigned version) {
  CHECK(name.size() == 9 && version < 1024);
  uint64_t id = 0;
  for (const char letter : name) {
    const size_t code = kModuleLetters.find(letter);
    CHECK(code != std::string_view::npos);
    id = id << 6 | code;
  }
  return id << 10 | version;
}

std::string rdb_module_name(uint64_t id) {
  std::string name;
  for (int shift = 58; shift >= 10; shift -= 6) name += kModuleLetters[id >> shift & 63];
  return name;
}

bool ModuleReader::peek(RdbModulePart* part) {
  if (!peeked_) {
    uint64_t tag;
    if (!in_.length(&tag)) return false;
    if (tag > static_cast<uint64_t>(RdbModulePart::kString))
      return in_.refuse("Unknown tag in a module value");
    peeked_ = static_cast<RdbModulePart>(tag);
  }
  *part = *peeked_;
  return true;
}

bool ModuleReader::integer(uint64_t* n) {
  RdbModulePart part{};
  if (!peek(&part)) return false;
  return take(part == RdbModulePart::kSigned ? part : RdbModulePart::kUnsigned) && in_.length(n);
}

bool ModuleReader::take(RdbModulePart expected) {
  RdbModulePart part{};
  if (!peek(&part)) return false;
  peeked_.reset();
  return part == expected || in_.refuse("Unexpected tag in a module value");
}

}  // namespace kvasir
