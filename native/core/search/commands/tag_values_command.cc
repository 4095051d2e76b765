// FT.TAGVALS.
#include "search/commands/command.h"
#include "search/commands/query_command.h"
#include "search/query/matcher.h"

namespace kvasir::search {

namespace {

class TagValuesCommand final : public QueryCommand {
 public:
  explicit TagValuesCommand(size_t field) : field_(field) {}

  void answer(const KeyView& view, Work& work, Reply& reply) const override {
    write(reply, tags_of(view, nullptr, work));
  }

  void write_part(const KeyView& view, const Scope* scope, Work& work, PartWriter& out) const override {
    for (const Slice tag : tags_of(view, scope, work)) out.string(tag);
  }

  void merge(Parts parts, Work& work, Reply& reply) const override {
    Vector<Slice> tags;
    for (const Slice part : parts) {
      for (PartReader in(part, work); !in.done();) {
        tags.push_back(in.string());
        Work::require_room(tags.size() * sizeof(Slice));
      }
    }
    sort_distinct_tags(tags, work);
    write(reply, tags);
  }

 private:
  static void sort_distinct_tags(Vector<Slice>& tags, Work& work) {
    sort_in_steps(tags, work, [](Slice a, Slice b) { return compare(a, b) < 0; });
    const auto same = [&](Slice a, Slice b) {
      work.spend();
      return a == b;
    };
    tags.erase(std::unique(tags.begin(), tags.end(), same), tags.end());
  }

  [[nodiscard]] Vector<Slice> tags_of(const KeyView& view, const Scope* scope, Work& work) const {
    Vector<Slice> tags = tags_in(view.index(), view.overlay(), scope, work);
    if (view.overlay() == nullptr) return tags;
    const Vector<Slice> more = tags_in(view.overlay()->index(), nullptr, scope, work);
    tags.insert(tags.end(), more.begin(), more.end());
    sort_distinct_tags(tags, work);
    return tags;
  }

  // Leaves out the documents that `overlay` replaces.
  [[nodiscard]] Vector<Slice> tags_in(const Index& index, const Overlay* overlay, const Scope* scope,
                                      Work& work) const {
    TermList terms;
    index.field(field_).tags.expand({Pattern::Kind::kPrefix, ""}, work, &terms);
    std::optional<ScopeFilter> filter;
    if (scope != nullptr) filter.emplace(*scope, index, work);
    Vector<Slice> tags;
    const auto counts = [&](Id id) {
      return (overlay == nullptr || !overlay->replaces(id)) && (!filter || filter->contains(id));
    };
    for (const Term* term : terms) {
      work.spend();
      if (term->documents.any(counts)) tags.push_back(term->text());
    }
    return tags;
  }

  static void write(Reply& reply, const Vector<Slice>& tags) {
    YieldPoints points;
    reply.set(std::ssize(tags));
    for (const Slice tag : tags) {
      reply.bulk(tag);
      points.pass();
    }
  }

  const size_t field_;
};

}  // namespace

std::shared_ptr<const QueryCommand> parse_tag_values(const Call& call, LiveIndex& index) {
  const size_t field = index.schema().find(call.arg(2));
  if (field == kNoField) fail("No such field");
  if (index.schema().fields[field].type != FieldType::kTag) fail("Not a tag field");
  if (!index.schema().fields[field].indexed) fail("The field has NOINDEX");
  return std::make_shared<TagValuesCommand>(field);
}

}  // namespace kvasir::search
