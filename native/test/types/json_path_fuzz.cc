// The input is a path, then optionally a newline and a document. Checks that the location of every match of a
// valid path leads to that match, and that the document is still valid after an edit of each match.
#include "types/json/document.h"
#include "types/json/selection.h"
#include "types/json_fixture.h"

using namespace kvasir;

namespace {

void check_path(Slice path_text, Slice text, json::Syntax syntax) {
  using Purpose = json::Selection::Purpose;
  const json::Path path(path_text, syntax);
  if (!path.error().empty()) return;
  const size_t size = path_text.size + text.size;
  Collection document = json::make_document(json::parse_text(text, 64).value);
  json::Budget budget;
  const bool projects = path.projection() != nullptr;
  const json::Selection selection(json::root_of(document), path, projects ? Purpose::kRead : Purpose::kUpdate,
                                  budget);
  if (projects && !budget.exhausted() && !selection.matches().empty())
    test::check_json_round_trip(selection.matches().back().value);
  if (!projects && !budget.exhausted()) {
    json::Editor editor(document);
    std::vector<json::Step> location;
    for (const json::Match& match : selection.matches()) {
      selection.locate(match, &location);
      CHECK(editor.at(location).address() == match.value.address());
    }
    for (const size_t i : selection.edit_order()) {
      selection.locate(selection.matches()[i], &location);
      // In Redis's syntax, a value can be matched twice.
      if (!json::is_redis(syntax) && !location.empty() && (i + size) % 2 == 0) {
        editor.erase(location);
      } else {
        editor.replace(location, json::parse_text('"' + std::string(size * i % 3000, 'x') + '"', 0).value);
      }
    }
    test::check_json_round_trip(json::root_of(document));
  }
  kJsonOps.destroy(document);
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string_view input(reinterpret_cast<const char*>(data), size);
  const size_t newline = input.find('\n');
  const Slice text = newline == std::string_view::npos
                         ? Slice(R"({"a":[1,{"a":"x","b":[2.5,null]},[true]],"b":{"a":{}}})")
                         : Slice(input.substr(newline + 1));
  for (const json::Syntax syntax : {json::Syntax::kValkey, json::Syntax::kPlainValkey, json::Syntax::kRedis})
    check_path(input.substr(0, newline), text, syntax);
  return 0;
}
