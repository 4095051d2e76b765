#include "search/index/stemmer.h"

#include <algorithm>
#include <initializer_list>
#include <span>
#include <string_view>

namespace kvasir::search {

namespace {

struct Rewrite {
  std::string_view from, to;
};

constexpr Rewrite kIrregularWords[] = {
    {"skis", "ski"},      {"skies", "sky"},    {"dying", "die"},  {"lying", "lie"},   {"tying", "tie"},
    {"idly", "idl"},      {"gently", "gentl"}, {"ugly", "ugli"},  {"early", "earli"}, {"only", "onli"},
    {"singly", "singl"},  {"sky", "sky"},      {"news", "news"},  {"howe", "howe"},   {"atlas", "atlas"},
    {"cosmos", "cosmos"}, {"bias", "bias"},    {"andes", "andes"}};
constexpr std::string_view kUninflectedWords[] = {"inning",  "outing",  "canning", "herring",
                                                  "earring", "proceed", "exceed",  "succeed"};

constexpr Rewrite kStep1b[] = {{"eed", "ee"}, {"eedly", "ee"}, {"ed", ""},
                               {"edly", ""},  {"ing", ""},     {"ingly", ""}};
constexpr Rewrite kStep2[] = {{"tional", "tion"}, {"enci", "ence"},   {"anci", "ance"},   {"abli", "able"},
                              {"entli", "ent"},   {"izer", "ize"},    {"ization", "ize"}, {"ational", "ate"},
                              {"ation", "ate"},   {"ator", "ate"},    {"alism", "al"},    {"aliti", "al"},
                              {"alli", "al"},     {"fulness", "ful"}, {"ousli", "ous"},   {"ousness", "ous"},
                              {"iveness", "ive"}, {"iviti", "ive"},   {"biliti", "ble"},  {"bli", "ble"},
                              {"ogi", "og"},      {"fulli", "ful"},   {"lessli", "less"}, {"li", ""}};
constexpr Rewrite kStep3[] = {{"tional", "tion"}, {"ational", "ate"}, {"alize", "al"},
                              {"icate", "ic"},    {"iciti", "ic"},    {"ical", "ic"},
                              {"ful", ""},        {"ness", ""},       {"ative", ""}};
constexpr Rewrite kStep4[] = {{"al", ""},   {"ance", ""}, {"ence", ""}, {"er", ""},    {"ic", ""},
                              {"able", ""}, {"ible", ""}, {"ant", ""},  {"ement", ""}, {"ment", ""},
                              {"ent", ""},  {"ism", ""},  {"ate", ""},  {"iti", ""},   {"ous", ""},
                              {"ive", ""},  {"ize", ""},  {"ion", ""}};

// The steps and the regions R1 and R2 have the names of the algorithm's description. A y that is a consonant
// is written Y meanwhile.
class Stemmer {
 public:
  explicit Stemmer(Slice word) : w_(word.str()) {
    for (size_t i = 0; i < w_.size(); i++) {
      if (w_[i] == 'y' && (i == 0 || vowel(i - 1))) w_[i] = 'Y';
    }
    r1_ = region_after(0);
    for (const std::string_view prefix : {"gener", "commun", "arsen"}) {
      if (w_.starts_with(prefix)) r1_ = prefix.size();
    }
    r2_ = region_after(r1_);
  }

  std::string run() {
    step_1a();
    if (std::ranges::find(kUninflectedWords, w_) == std::end(kUninflectedWords)) {
      step_1b();
      step_1c();
      steps_2_to_4();
      step_5();
    }
    std::ranges::replace(w_, 'Y', 'y');
    return std::move(w_);
  }

 private:
  [[nodiscard]] bool is_one_of(size_t i, std::string_view letters) const {
    return i < w_.size() && letters.find(w_[i]) != std::string_view::npos;
  }
  [[nodiscard]] bool vowel(size_t i) const { return is_one_of(i, "aeiouy"); }
  [[nodiscard]] bool vowel_before(size_t end) const { return w_.find_first_of("aeiouy") < end; }
  [[nodiscard]] size_t region_after(size_t from) const {
    for (size_t i = from + 1; i < w_.size(); i++) {
      if (vowel(i - 1) && !vowel(i)) return i + 1;
    }
    return w_.size();
  }
  [[nodiscard]] bool short_syllable_before(size_t end) const {
    if (end < 2 || vowel(end - 1) || !vowel(end - 2)) return false;
    return end == 2 || (!vowel(end - 3) && !is_one_of(end - 1, "wxY"));
  }
  [[nodiscard]] const Rewrite* longest_suffix(std::span<const Rewrite> rules) const {
    const Rewrite* best = nullptr;
    for (const Rewrite& rule : rules) {
      if (w_.ends_with(rule.from) && (best == nullptr || rule.from.size() > best->from.size())) best = &rule;
    }
    return best;
  }
  [[nodiscard]] size_t start_of(const Rewrite& rule) const { return w_.size() - rule.from.size(); }
  void apply(const Rewrite& rule) {
    w_.resize(start_of(rule));
    w_.append(rule.to);
  }

  void step_1a() {
    if (w_.ends_with("sses")) {
      w_.resize(w_.size() - 2);
    } else if (w_.ends_with("ied") || w_.ends_with("ies")) {
      w_.resize(w_.size() - (w_.size() > 4 ? 2 : 1));
    } else if (w_.ends_with('s') && !w_.ends_with("us") && !w_.ends_with("ss") &&
               vowel_before(w_.size() - 2)) {
      w_.pop_back();
    }
  }

  void step_1b() {
    const Rewrite* rule = longest_suffix(kStep1b);
    if (rule == nullptr) return;
    if (rule->to.empty() ? !vowel_before(start_of(*rule)) : start_of(*rule) < r1_) return;
    apply(*rule);
    if (!rule->to.empty()) return;
    const size_t n = w_.size();
    if (n >= 2 && w_[n - 1] == w_[n - 2] && is_one_of(n - 1, "bdfgmnprt")) {
      w_.pop_back();
    } else if (w_.ends_with("at") || w_.ends_with("bl") || w_.ends_with("iz") ||
               (r1_ == n && short_syllable_before(n))) {
      w_.push_back('e');
    }
  }

  void step_1c() {
    const size_t n = w_.size();
    if (n > 2 && is_one_of(n - 1, "yY") && !vowel(n - 2)) w_.back() = 'i';
  }

  void steps_2_to_4() {
    if (const Rewrite* rule = longest_suffix(kStep2); rule != nullptr && start_of(*rule) >= r1_) {
      const size_t before = start_of(*rule) - 1;
      if (rule->from == "ogi" ? is_one_of(before, "l")
                              : rule->from != "li" || is_one_of(before, "cdeghkmnrt"))
        apply(*rule);
    }
    if (const Rewrite* rule = longest_suffix(kStep3)) {
      if (start_of(*rule) >= (rule->from == "ative" ? r2_ : r1_)) apply(*rule);
    }
    if (const Rewrite* rule = longest_suffix(kStep4); rule != nullptr && start_of(*rule) >= r2_) {
      if (rule->from != "ion" || is_one_of(start_of(*rule) - 1, "st")) apply(*rule);
    }
  }

  void step_5() {
    const size_t last = w_.size() - 1;
    const bool silent_e = w_.ends_with('e') && (last >= r2_ || (last >= r1_ && !short_syllable_before(last)));
    if (silent_e || (w_.ends_with("ll") && last >= r2_)) w_.pop_back();
  }

  std::string w_;
  size_t r1_, r2_;
};

}  // namespace

std::string stem_of(Slice word) {
  if (word.size <= 2) return word.str();
  for (const Rewrite& irregular : kIrregularWords) {
    if (irregular.from == word.view()) return std::string(irregular.to);
  }
  return Stemmer(word).run();
}

}  // namespace kvasir::search
