// Bytes as text, and back.
#include "base/strings/text.h"

#include "base/math/rng.h"
#include "check.h"

using namespace kvasir;

namespace {

std::u16string text_of(Slice bytes) {
  std::u16string text;
  decode_text(bytes, &text);
  return text;
}

std::string bytes_of(const std::u16string& text) {
  std::string bytes(text.size() * kMostBytesPerUnit, '\0');
  bytes.resize(encode_text(text, bytes.data()));
  return bytes;
}

Slice slice(const std::string& s) { return {s.data(), s.size()}; }

}  // namespace

TEST(characters_of_every_length) {
  const std::string bytes = "a\xC3\xA4\xE2\x82\xAC\xF0\x9F\x98\x80z";
  CHECK(text_of(slice(bytes)) == u"a\u00E4\u20AC\U0001F600z");
  CHECK_EQ(bytes_of(u"a\u00E4\u20AC\U0001F600z"), bytes);
  // The first and the last of each length.
  const std::u16string ends = u"\u007F\u0080\u07FF\u0800\uD7FF\uE000\uFFFF\U00010000\U0010FFFF";
  CHECK(text_of(slice(bytes_of(ends))) == ends);
}

TEST(bytes_that_are_no_text_are_escaped_each) {
  // Cut, too long, a surrogate, above the last character, and what can never be.
  for (const char* bytes : {"\xE2\x82", "\xC0\x80", "\xE0\x80\x80", "\xF0\x80\x80\x80", "\xED\xA0\x80",
                            "\xF4\x90\x80\x80", "\x80", "\xFF\xFE", "\xF5\x80\x80\x80"}) {
    const std::u16string text = text_of(Slice(bytes, strlen(bytes)));
    CHECK_EQ(text.size(), strlen(bytes));
    for (const char16_t unit : text) CHECK(unit >= 0xDC80 && unit <= 0xDCFF);
    CHECK_EQ(bytes_of(text), std::string(bytes));
  }
  CHECK(text_of(Slice("\xE2\xC3\xA4", 3)) == std::u16string({0xDCE2, 0xE4}));
}

TEST(halves_of_pairs_are_replaced) {
  CHECK_EQ(bytes_of(std::u16string({0xD83D})), "\xEF\xBF\xBD");
  CHECK_EQ(bytes_of(std::u16string({0xD83D, 'x'})), "\xEF\xBF\xBDx");
  CHECK_EQ(bytes_of(std::u16string({0xDC00, 0xDD00})), "\xEF\xBF\xBD\xEF\xBF\xBD");
}

TEST(whatever_is_read_can_be_written) {
  Rng rng(17);
  for (int round = 0; round < 200'000; round++) {
    std::string bytes(rng.below(12), '\0');
    // Mostly what begins and continues characters.
    for (char& b : bytes) b = static_cast<char>(rng.below(4) == 0 ? rng.below(256) : 0x80 + rng.below(0x80));
    const std::u16string text = text_of(slice(bytes));
    CHECK(text.size() <= bytes.size());
    CHECK_EQ(bytes_of(text), bytes);
    bool ascii = true;
    for (const char b : bytes) ascii = ascii && static_cast<uint8_t>(b) < 0x80;
    CHECK_EQ(is_ascii(slice(bytes)), ascii);
    std::string copy(text.size(), '\0');
    CHECK_EQ(encode_ascii(text, copy.data()), ascii);
    if (ascii) CHECK_EQ(copy, bytes);
  }
}

TEST_MAIN()

TEST(valid_text_is_decoded_alike_and_other_bytes_are_refused) {
  const char* const pieces[] = {"a",    "0123456789", "\xC3\xA4", "\xE2\x82\xAC", "\xF0\x9F\x98\x80",
                                "\xC1", "\xE0\x9F",   "\xED\xA0", "\xBF"};
  Rng rng(1);
  for (int round = 0; round < 20000; round++) {
    std::string bytes;
    for (uint64_t n = rng.below(12); n > 0; n--) bytes += pieces[rng.below(rng.below(8) == 0 ? 9 : 5)];
    std::u16string units(bytes.size() + kDecodeSlack, u'\0');
    const std::optional<size_t> count = decode_valid_text(slice(bytes), units.data());
    const std::u16string expected = text_of(slice(bytes));
    bool is_valid = true;
    for (size_t i = 0; i < expected.size(); i++) {
      if ((expected[i] & 0xFC00) == 0xD800) {
        i++;
      } else if ((expected[i] & 0xFC00) == 0xDC00) {
        is_valid = false;
      }
    }
    CHECK_EQ(count.has_value(), is_valid);
    if (count) CHECK(units.substr(0, *count) == expected);
  }
}
