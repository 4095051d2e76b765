// Rows pass through the steps one at a time. SORTBY and GROUPBY keep what they need, and pass their own rows
// on when their input has ended.
#include "search/aggregation.h"

#include "search/best.h"
#include "search/groups.h"
#include "search/hits.h"
#include "search/key_view.h"

namespace kvasir::search {

namespace {

using Row = std::span<Value>;

struct NumberedRow {
  Value* values;
  size_t number;  // breaks ties, so that the sort is stable
};

struct RowOrder {
  const SortStep* step;
  Work* work;

  bool operator()(const NumberedRow& a, const NumberedRow& b) const {
    work->spend(2 * step->keys.size() + 1);
    for (const auto [column, descending] : step->keys) {
      if (const int order = compare_for_sort(a.values[column], b.values[column], descending); order != 0)
        return order < 0;
    }
    return a.number < b.number;
  }
};

class Pipeline {
 public:
  Pipeline(const Aggregation& aggregation, const Query& query, const KeyView& view, Work& work)
      : aggregation_(aggregation),
        reported_(query.reported()),
        view_(view),
        work_(work),
        hits_(query, view.index(), work),
        stages_(aggregation.steps.size()) {
    for (size_t i = 0; i < stages_.size(); i++) {
      const Step& step = aggregation.steps[i];
      if (const auto* sort = std::get_if<SortStep>(&step))
        stages_[i].sorted = std::make_unique<SortedRows>(sort->most, RowOrder{sort, &work});
      if (const auto* group = std::get_if<GroupStep>(&step))
        stages_[i].groups = std::make_unique<Groups>(*group, kept_, work);
    }
  }

  std::shared_ptr<Table> run() {
    for (const Id id : hits_.ids()) {
      const Row row = new_row();
      row[Aggregation::kDocumentColumn] = Value::stored(id);
      pass(row, 0);
    }
    for (size_t i = 0; i < stages_.size(); i++) drain(i);
    table_->total = total();
    return std::move(table_);
  }

 private:
  using SortedRows = Best<NumberedRow, RowOrder>;
  struct Stage {
    size_t received = 0;
    std::unique_ptr<SortedRows> sorted;
    std::unique_ptr<Groups> groups;
  };

  // Ends the life of the previous row.
  Row new_row() {
    scratch_.clear();
    work_.spend(1 + aggregation_.width / 4);
    return {scratch_.make<Value>(aggregation_.width), aggregation_.width};
  }

  void pass(Row row, size_t first_step) {
    for (size_t i = first_step; i < stages_.size(); i++) {
      stages_[i].received++;
      if (!std::visit([&](const auto& step) { return apply(step, stages_[i], row); }, aggregation_.steps[i]))
        return;
    }
    output(row);
  }

  void drain(size_t step) {
    if (const std::unique_ptr<SortedRows>& sorted = stages_[step].sorted) {
      for (const NumberedRow& kept : sorted->take_sorted()) {
        const Row row = new_row();
        std::copy_n(kept.values, row.size(), row.begin());
        pass(row, step + 1);
      }
    }
    const std::unique_ptr<Groups>& groups = stages_[step].groups;
    for (size_t group = 0; groups && group < groups->size(); group++) {
      const Row row = new_row();
      groups->write(group, row);
      pass(row, step + 1);
    }
  }

  // The rows that reached the first SORTBY or LIMIT after the last step that drops or merges rows.
  [[nodiscard]] size_t total() const {
    size_t rows = table_->rows.size();
    for (size_t i = stages_.size(); i-- > 0;) {
      const Step& step = aggregation_.steps[i];
      if (std::holds_alternative<GroupStep>(step) || std::holds_alternative<FilterStep>(step)) break;
      rows = stages_[i].received;
    }
    return rows;
  }

  // Each returns whether the row goes on to the next step.
  bool apply(const LoadStep& step, Stage& /*stage*/, Row row) {
    row[step.column] =
        load(step, view_.index().document(static_cast<Id>(row[Aggregation::kDocumentColumn].number())));
    return true;
  }
  bool apply(const ApplyStep& step, Stage& /*stage*/, Row row) {
    row[step.column] = evaluate(step.expression, row);
    return true;
  }
  bool apply(const FilterStep& step, Stage& /*stage*/, Row row) {
    return evaluate(step.condition, row).is_true();
  }
  static bool apply(const LimitStep& step, Stage& stage, Row /*row*/) {
    return stage.received > step.offset && stage.received - step.offset <= step.count;
  }
  bool apply(const SortStep& /*step*/, Stage& stage, Row row) {
    if (!stage.sorted->wants({row.data(), stage.received})) return false;
    auto* const copy = kept_.make<Value>(row.size());
    for (size_t i = 0; i < row.size(); i++) copy[i] = copy_value(row[i], kept_);
    stage.sorted->add({copy, stage.received});
    return false;
  }
  static bool apply(const GroupStep& /*step*/, Stage& stage, Row row) {
    stage.groups->add(row);
    return false;
  }

  Value load(const LoadStep& step, const Document& document) {
    work_.spend(Work::kLookupSteps);
    switch (step.what) {
      case LoadStep::What::kKey:
        return Value::text(document.key());
      case LoadStep::What::kScore:
        return Value::computed(hits_.score(document.id));
      case LoadStep::What::kDistance: {
        const std::optional<float> distance = hits_.distance(*reported_[step.position], document.id);
        return distance ? Value::computed(*distance) : Value();
      }
      case LoadStep::What::kField:
        return view_.read_field(document, step.position, scratch_, work_);
      case LoadStep::What::kSortKey:
        return view_.read_sort_key(document, step.position, scratch_, work_);
      case LoadStep::What::kLocation:
      case LoadStep::What::kAll:
        break;
    }
    return step.location ? view_.read(document, *step.location, scratch_, work_)
                         : view_.read_all(document, scratch_, work_);
  }

  Value evaluate(const Expression& expression, Row row) {
    const Value result = expression.evaluate(row, scratch_);
    work_.spend(4 * expression.terms() + scratch_.bytes() / kScratchBytesPerStep);
    return result;
  }

  Value copy_value(const Value& value, Arena& arena) {
    const size_t bytes = value.weight();
    work_.spend(2 + bytes / Work::kBytesPerStep);
    Work::require_room(kept_.bytes() + table_->arena.bytes() + bytes);
    return value.copy_to(arena);
  }

  void output(Row row) {
    pairs_.clear();
    for (const OutputColumn& column : aggregation_.output) {
      const Value& value = row[column.column];
      if (value.kind() == Value::Kind::kMissing) continue;
      if (!column.spread) {
        pairs_.insert(pairs_.end(), {Value::text(column.name), value});
        continue;
      }
      for (size_t i = 0; i < value.items().size(); i += 2) {
        const Value& name = value.items()[i];
        const auto same = [&](const OutputColumn& other) {
          return !other.spread && Slice(other.name) == name.bytes();
        };
        work_.spend(aggregation_.output.size());
        if (std::ranges::none_of(aggregation_.output, same))
          pairs_.insert(pairs_.end(), {name, value.items()[i + 1]});
      }
    }
    // This includes the work of writing the reply.
    work_.spend(4 * pairs_.size());
    table_->rows.push_back(copy_value(Value::list(pairs_), table_->arena).items());
  }

  static constexpr size_t kScratchBytesPerStep = 512;

  const Aggregation& aggregation_;
  const std::vector<const VectorSearch*> reported_;
  const KeyView& view_;
  Work& work_;
  const Hits hits_;
  Arena scratch_;  // for the current row
  Arena kept_;     // for the stages
  std::vector<Stage> stages_;
  Vector<Value> pairs_;
  std::shared_ptr<Table> table_ = std::make_shared<Table>();
};

}  // namespace

std::shared_ptr<Table> aggregate(const Aggregation& aggregation, const Query& query, const KeyView& view,
                                 Work& work) {
  return Pipeline(aggregation, query, view, work).run();
}

}  // namespace kvasir::search
