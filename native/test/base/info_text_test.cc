#include "base/strings/info_text.h"

#include "check.h"

using namespace kvasir;

namespace {

std::string text_of(const auto& value) {
  InfoText text;
  text.append(value);
  return text.take();
}

}  // namespace

TEST(fields_are_lines) {
  InfoText text;
  text.field("bytes", -5);
  text.field("share", two_decimals(99.999), "%");
  CHECK(text.take() == "bytes:-5\r\nshare:100.00%\r\n");
}

TEST(text_grows_across_any_part) {
  for (size_t size = 950; size < 1010; size++) {
    const std::string name(size, 'n');
    InfoText text;
    text.append("#");
    text.field(name, INT64_MIN, ",", HumanBytes{1536});
    CHECK(text.take() == "#" + name + ":-9223372036854775808,1.50K\r\n");
  }
  CHECK(InfoText().take().empty());
}

TEST(seconds_have_six_decimals) {
  CHECK(text_of(as_seconds(0)) == "0.000000");
  CHECK(text_of(as_seconds(12000034)) == "12.000034");
}

TEST(sizes_have_units) {
  CHECK(text_of(HumanBytes{1023}) == "1023B");
  CHECK(text_of(HumanBytes{1536}) == "1.50K");
  CHECK(text_of(HumanBytes{0x1p30}) == "1.00G");
  CHECK(text_of(HumanBytes{0x1p61}) == "2048.00P");
}

TEST_MAIN()
