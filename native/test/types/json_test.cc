#include <random>

#include "base/memory/alloc.h"
#include "check.h"
#include "types/defrag.h"
#include "types/json/document.h"
#include "types/json/editor.h"
#include "types/json_fixture.h"

using namespace kvasir;
using kvasir::test::json_text;

namespace {

json::Owned parse(const std::string& text) {
  json::Parsed parsed = json::parse_text(text, json::kMaxDepth);
  CHECK(parsed.status == json::Parsed::Status::kOk);
  return std::move(parsed.value);
}

// The text of a CBOR item that is given in hexadecimal.
std::string from_cbor(std::string_view hex) {
  std::string bytes;
  for (size_t i = 0; i < hex.size(); i += 2)
    bytes += static_cast<char>(std::stoi(std::string(hex.substr(i, 2)), nullptr, 16));
  const json::Parsed parsed = json::parse_cbor(bytes, 8);
  return parsed.status == json::Parsed::Status::kOk ? json_text(parsed.value.value()) : "invalid";
}

std::string join(const std::vector<std::string>& items) {
  std::string text;
  for (const std::string& item : items) text += (text.empty() ? "" : ",") + item;
  return text;
}

void defragment(Collection& document) {
  Relocator relocator;
  relocator.force = true;
  document.data = relocator.relocate(document.data);
  for (DefragCursor cursor; kJsonOps.defrag(document, cursor, relocator);) continue;
}

}  // namespace

TEST(integers_of_every_width_are_kept) {
  for (int bits = 0; bits < 64; bits++) {
    const auto top = static_cast<int64_t>((uint64_t{1} << bits) - 1);
    for (const int64_t n : {top, top / 2 + 1, -top, -top - 1}) {
      const json::Owned v = parse(std::to_string(n));
      CHECK_EQ(v.value().integer(), n);
      test::check_json_round_trip(v.value());
    }
  }
}

TEST(cbor_items_become_json) {
  CHECK_EQ(from_cbor("a26162f5616183f6f46122"), R"({"b":true,"a":[null,false,"\""]})");
  CHECK_EQ(from_cbor("9f1bffffffffffffffff3b7fffffffffffffffff"),
           "[18446744073709551615,-9223372036854775808]");
  CHECK_EQ(from_cbor("83f94000fa3fc00000fb3fb999999999999a"), "[2.0,1.5,0.1]");
  CHECK_EQ(from_cbor("d8404200ff"), "[0,255]");
  CHECK_EQ(from_cbor("d84d44feff0001"), "[-2,256]");
  CHECK_EQ(from_cbor("d8554400002040"), "[2.5]");
  CHECK_EQ(from_cbor("da0001000042c0bf"), "[-1.5]");
  // An element of a float array has the fewest digits that identify it at its width.
  CHECK_EQ(from_cbor("d85550cdcccc3d85eb9f41ffff7f7f01000000"), "[0.1,19.99,3.4028235e38,1e-45]");
  CHECK_EQ(from_cbor("d85446cd344842ff7b"), "[0.3,3.14,65504.0]");
  CHECK_EQ(from_cbor("da00010000429a3e"), "[0.3]");
  for (const char* bad : {"", "0000", "81", "a10101", "4100", "f7", "f97c00", "d84d4100",
                          "9bffffffffffffffff", "c100", "81818181818181818100"})
    CHECK_EQ(from_cbor(bad), "invalid");
}

// The array grows from packed to a tree of three levels, and shrinks to nothing.
TEST(an_array_follows_its_model) {
  const HeapScope heap;
  const size_t used = mem_used();
  std::mt19937 random(1);  // NOLINT(bugprone-random-generator-seed)
  Collection document = json::make_document(parse(R"({"before":1,"array":[],"after":2})"));
  json::Editor editor(document);
  const std::vector<json::Step> array = {1};
  std::vector<std::string> model;
  for (int step = 0; step < 30000 || !model.empty(); step++) {
    const size_t at = random() % (model.size() + 1);
    const std::string text = std::to_string(random() >> random() % 32);
    if (at < model.size() && (step >= 30000 || step % 8 == 0)) {
      const size_t count = std::min<size_t>(1 + step % 3, model.size() - at);
      editor.erase_range(array, at, count);
      model.erase(model.begin() + static_cast<ptrdiff_t>(at),
                  model.begin() + static_cast<ptrdiff_t>(at + count));
    } else if (step < 30000) {
      editor.insert(array, at, parse(text));
      model.insert(model.begin() + static_cast<ptrdiff_t>(at), text);
    }
    if (step > 300 && step % 5000 != 0) continue;
    defragment(document);
    CHECK(json_text(json::root_of(document)) == R"({"before":1,"array":[)" + join(model) + R"(],"after":2})");
    test::check_json_round_trip(json::root_of(document));
  }
  test::check_json_round_trip(json::root_of(document));
  kJsonOps.destroy(document);
  CHECK_EQ(mem_used(), used);
}

TEST(an_object_keeps_its_order_through_edits_copies_and_defragmentation) {
  const HeapScope heap;
  const size_t used = mem_used();
  std::mt19937 random(2);  // NOLINT(bugprone-random-generator-seed)
  Collection document = json::make_document(parse("[[{}]]"));
  json::Editor editor(document);
  const std::vector<json::Step> object = {0, 0};
  std::vector<std::string> model;
  for (int step = 0; step < 3000; step++) {
    const std::string name = "\"n" + std::to_string(random() % 400) + '"';
    const std::string text = step > 200 && step % 50 == 0
                                 ? '[' + join(std::vector<std::string>(200, "\"some text\"")) + ']'
                                 : std::to_string(step);
    const auto known =
        std::ranges::find_if(model, [&](const std::string& member) { return member.starts_with(name); });
    const std::vector<json::Step> member = {0, 0, editor.at(object).find(parse(name).value().text()).step};
    if (known == model.end()) {
      editor.add_member(object, parse(name).value(), parse(text));
      model.push_back(name);
      model.back().append(":").append(text);
    } else if (step % 3 == 0) {
      editor.erase(member);
      model.erase(known);
    } else {
      editor.replace(member, parse(text));
      known->assign(name).append(":").append(text);
    }
    if (step > 200 && step % 200 != 0) continue;
    kJsonOps.destroy(std::exchange(document, kJsonOps.duplicate(document)));
    defragment(document);
    CHECK(json_text(json::root_of(document)) == "[[{" + join(model) + "}]]");
    test::check_json_round_trip(json::root_of(document));
  }
  kJsonOps.destroy(document);
  CHECK_EQ(mem_used(), used);
}

TEST_MAIN()
