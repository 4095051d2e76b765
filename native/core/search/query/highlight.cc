#include "search/query/highlight.h"

namespace kvasir::search {

namespace {

// Without FIELDS, all text fields.
std::vector<size_t> parse_highlighted_fields(Arguments& args, const Schema& schema) {
  if (!schema.allows_highlighting)
    fail("Cannot use highlight/summarize because NOOFFSETS or NOHL was specified at index level");
  std::vector<size_t> fields;
  for (Arguments list = args.accept("FIELDS") ? args.list(kMaxFields) : Arguments({}); !list.done();) {
    const Slice name = list.next();
    if (fields.emplace_back(schema.find(name)) == kNoField)
      fail("Property `" + excerpt(name) + "` is not in schema");
  }
  if (fields.empty()) {
    for (size_t i = 0; i < schema.fields.size(); i++) fields.push_back(i);
  }
  std::erase_if(fields, [&](size_t i) { return schema.fields[i].type != FieldType::kText; });
  return fields;
}

// A text with the places of its words.
class MarkedText {
 public:
  // `tags` may be nullptr.
  MarkedText(Slice text, const WordSet& sought, const Highlighter::Tags* tags, Work& work)
      : text_(text.view()), tags_(tags), work_(work) {
    for (Words words(text); words.next();) {
      work.spend(2 * Work::kLookupSteps);
      Work::require_room(words_.size() * sizeof(Word));
      const auto found = sought.find(std::string_view(words.word()));
      words_.push_back({words.begin_offset(), words.end_offset(), found == sought.end() ? nullptr : &*found});
    }
  }

  String whole() {
    write({0, words_.size()});
    return std::move(out_);
  }

  // The best fragments, in the order of the text. A text without a match gives one fragment from its start.
  String summary(const Highlighter::Summary& options) {
    Vector<Fragment> best = fragments(options.words);
    if (best.empty()) write({0, std::min(words_.size(), options.words)});
    sort_in_steps(best, work_, [](const Fragment& a, const Fragment& b) {
      return std::pair(b.terms, a.first) < std::pair(a.terms, b.first);
    });
    best.resize(std::min(best.size(), options.fragments));
    sort_in_steps(best, work_, [](const Fragment& a, const Fragment& b) { return a.first < b.first; });
    size_t written = 0;
    for (size_t i = 0; i < best.size(); i++) {
      const size_t context = (options.words - (best[i].end - best[i].first)) / 2;
      const size_t first = best[i].first - std::min(context, best[i].first - written);
      written = std::min(best[i].end + context, i + 1 < best.size() ? best[i + 1].first : words_.size());
      write({first, written});
      append(options.separator);
    }
    return std::move(out_);
  }

 private:
  struct Word {
    size_t begin, end;
    const String* term;  // nullptr: it is not sought
  };
  struct Fragment {
    size_t first, end;  // positions in words_
    size_t terms = 0;   // distinct ones
  };

  // Each goes from a match to the last match within `most_words`.
  Vector<Fragment> fragments(size_t most_words) {
    Vector<Fragment> all;
    std::set<const String*> terms;
    for (size_t i = 0; i < words_.size(); i++) {
      work_.spend();
      if (words_[i].term == nullptr) continue;
      if (all.empty() || i - all.back().first >= most_words) {
        all.push_back({i, i});
        terms.clear();
      }
      terms.insert(words_[i].term);
      all.back() = {all.back().first, i + 1, terms.size()};
    }
    return all;
  }

  void write(Fragment part) {
    size_t at = part.first == 0 ? 0 : words_[part.first].begin;
    const auto copy_until = [&](size_t end) {
      append(text_.substr(at, end - at));
      at = end;
    };
    for (const Word& word : std::span(words_).subspan(part.first, part.end - part.first)) {
      if (word.term == nullptr || tags_ == nullptr) continue;
      copy_until(word.begin);
      append(tags_->open);
      copy_until(word.end);
      append(tags_->close);
    }
    copy_until(part.end == words_.size() ? text_.size() : words_[part.end - 1].end);
  }

  void append(std::string_view bytes) {
    work_.spend(1 + bytes.size() / Work::kBytesPerStep);
    Work::require_room(out_.size() + bytes.size());
    out_.append(bytes);
  }

  const std::string_view text_;
  const Highlighter::Tags* const tags_;
  Work& work_;
  Vector<Word> words_;
  String out_;
};

}  // namespace

bool Highlighter::accept(Arguments& args, const Schema& schema) {
  if (args.accept("HIGHLIGHT")) {
    Tags& tags = tags_.emplace(Tags{parse_highlighted_fields(args, schema)});
    if (!args.accept("TAGS")) return true;
    tags.open = args.next().str();
    tags.close = args.next().str();
    return true;
  }
  if (!args.accept("SUMMARIZE")) return false;
  for (Summary& summary = summary_.emplace(Summary{parse_highlighted_fields(args, schema)});;) {
    if (args.accept("FRAGS")) {
      summary.fragments = args.integer(1, INT32_MAX);
    } else if (args.accept("LEN")) {
      summary.words = args.integer(1, INT32_MAX);
    } else if (args.accept("SEPARATOR")) {
      summary.separator = args.next().str();
    } else {
      return true;
    }
  }
}

Value Highlighter::apply(size_t field, const Value& value, const WordSet& sought, Arena& arena,
                         Work& work) const {
  const Tags* const tags = tags_ && std::ranges::count(tags_->fields, field) > 0 ? &*tags_ : nullptr;
  const Summary* const summary =
      summary_ && std::ranges::count(summary_->fields, field) > 0 ? &*summary_ : nullptr;
  if (!value.is_text() || (tags == nullptr && summary == nullptr)) return value;
  MarkedText text(summary != nullptr ? trim(value.bytes()) : value.bytes(), sought, tags, work);
  const String result = summary != nullptr ? text.summary(*summary) : text.whole();
  Work::require_room(arena.bytes() + result.size());
  return Value::text(arena.copy({result.data(), result.size()}));
}

}  // namespace kvasir::search
