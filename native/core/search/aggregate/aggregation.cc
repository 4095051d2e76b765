// Rows pass through the steps one at a time. SORTBY and GROUPBY keep what they need, and pass their own rows
// on when their input has ended.
#include "search/aggregate/aggregation.h"

#include "search/aggregate/groups.h"
#include "search/query/best.h"
#include "search/query/hits.h"
#include "search/query/key_view.h"

namespace kvasir::search {

namespace {

using Row = std::span<Value>;

struct NumberedRow {
  std::span<const Value> values;
  size_t number;  // breaks ties, so that the sort is stable

  NumberedRow copy_to(Arena& arena) const { return {Value::list(values).copy_to(arena).items(), number}; }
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

// The documents of a query, as the values that LOAD steps read.
class RowSource {
 public:
  RowSource(const Aggregation& aggregation, const Query& query, const KeyView& view, const Scope* scope,
            Work& work)
      : query_(query),
        reported_(query.reported()),
        view_(view),
        work_(work),
        hits_(query, view, work, Hits::kAll, scope) {
    bool reads_keys = false;
    for (const Step& step : aggregation.steps) {
      const auto* const load = std::get_if<LoadStep>(&step);
      if (load == nullptr || load->what == LoadStep::What::kDistance) continue;
      if (load->what == LoadStep::What::kScore) hits_.keep_scores();
      reads_keys |= load->what != LoadStep::What::kScore;
    }
    view.release_index(reads_keys ? std::span(hits_.ids()) : std::span<const Id>(), work);
  }

  [[nodiscard]] size_t size() const { return hits_.ids().size(); }
  // Missing without KNN.
  [[nodiscard]] Value knn_distance(Row row) const {
    return query_.nearest ? distance(*query_.nearest, id_of(row)) : Value();
  }

  Value load(const LoadStep& step, Row row, Arena& arena) const {
    const Id id = id_of(row);
    work_.spend(Work::kLookupSteps);
    if (step.what == LoadStep::What::kScore) return Value::computed(hits_.score(position_of(row)));
    if (step.what == LoadStep::What::kDistance) return distance(*reported_[step.position], id);
    return load_from_key(step, view_, id, arena, work_);
  }

 private:
  static size_t position_of(Row row) {
    return static_cast<size_t>(row[Aggregation::kDocumentColumn].number());
  }
  [[nodiscard]] Id id_of(Row row) const { return hits_.ids()[position_of(row)]; }
  [[nodiscard]] Value distance(const VectorSearch& search, Id id) const {
    const std::optional<float> found = hits_.distance(search, id);
    return found ? Value::computed(*found) : Value();
  }

  const Query& query_;
  const std::vector<const VectorSearch*> reported_;
  const KeyView& view_;
  Work& work_;
  Hits hits_;
};

// The first step that needs the rows of all shards. With KNN, the choice of the rows does.
size_t first_merged_step(const Aggregation& aggregation, const Query& query) {
  const auto needs_all_rows = [&](const Step& step) {
    return query.nearest || std::holds_alternative<SortStep>(step) ||
           std::holds_alternative<LimitStep>(step) || std::holds_alternative<GroupStep>(step);
  };
  return static_cast<size_t>(std::ranges::find_if(aggregation.steps, needs_all_rows) -
                             aggregation.steps.begin());
}

// Each object runs once, in one of four ways.
class Pipeline {
 public:
  // `source` is nullptr for merge() and run_on().
  Pipeline(const Aggregation& aggregation, const Query& query, const RowSource* source, Work& work)
      : aggregation_(aggregation),
        query_(query),
        source_(source),
        work_(work),
        merged_from_(first_merged_step(aggregation, query)),
        width_(aggregation.width),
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
    for (size_t hit = 0; hit < source_->size(); hit++) pass(new_row(hit), 0);
    return finish();
  }

  // Rows, each after a 1, and then a 0. Then the number of rows that reached the first merged step, and its
  // groups if it has any.
  void write_part(PartWriter& out) {
    Stage* const shared = shared_stage();
    if (shared != nullptr && shared->groups) shared->groups->keep_distinct_values();
    size_t rows = 0;
    for (size_t hit = 0; hit < source_->size(); hit++) {
      const Row row = new_row(hit);
      if (!apply_steps(row, 0, merged_from_)) continue;
      rows++;
      if (shared != nullptr && (shared->sorted || shared->groups)) {
        apply_steps(row, merged_from_, merged_from_ + 1);
      } else if (shared == nullptr || rows <= rows_before_end_of_limit()) {
        write_row(row, out);
      }
    }
    if (shared != nullptr && shared->sorted) {
      for (const NumberedRow& kept : shared->sorted->take_sorted()) write_row(new_row(kept), out);
    }
    out.number(0);
    out.number(rows);
    if (shared != nullptr && shared->groups) shared->groups->write_part(out);
  }

  std::shared_ptr<Table> run_on(std::span<const Row> rows) {
    carry_loads(0);
    for (const Row row : rows) pass(new_row({row, 0}), 0);
    return finish();
  }

  std::shared_ptr<Table> merge(Parts parts) {
    carry_loads(merged_from_);
    Stage* const shared = shared_stage();
    Vector<NumberedRow> nearest;
    size_t rows = 0;
    for (const Slice part : parts) {
      PartReader in(part, work_);
      while (in.number(1) == 1) {
        scratch_.clear();
        const Row row = read_row(in, query_.nearest ? kept_ : scratch_);
        query_.nearest ? nearest.push_back({row, nearest.size()}) : pass(row, merged_from_);
      }
      rows += in.number(kIdLimit);
      if (shared != nullptr && shared->groups) shared->groups->merge(in);
      PartReader::require(in.done());
    }
    if (query_.nearest) {
      pass_nearest(nearest, query_.nearest->count);
    } else {
      for (size_t i = 0; i <= merged_from_ && i < stages_.size(); i++) stages_[i].received = rows;
    }
    return finish();
  }

 private:
  using SortedRows = Best<NumberedRow, RowOrder>;
  struct Stage {
    size_t received = 0;
    size_t carried_column = 0;  // while merging: where a row has the value of a LOAD step
    std::unique_ptr<SortedRows> sorted;
    std::unique_ptr<Groups> groups;
  };

  void carry_loads(size_t first_step) {
    for (size_t i = first_step; i < stages_.size(); i++) {
      if (std::holds_alternative<LoadStep>(aggregation_.steps[i])) stages_[i].carried_column = width_++;
    }
  }

  // Ends the life of the previous row.
  Row new_row(size_t hit = 0) {
    scratch_.clear();
    work_.spend(1 + width_ / 4);
    const Row row{scratch_.make<Value>(width_), width_};
    row[Aggregation::kDocumentColumn] = Value::stored(static_cast<double>(hit));
    return row;
  }

  Row new_row(const NumberedRow& kept) {
    const Row row = new_row();
    std::ranges::copy(kept.values, row.begin());
    return row;
  }

  // Returns whether the row has passed all steps in [first, end).
  bool apply_steps(Row row, size_t first, size_t end) {
    for (size_t i = first; i < end; i++) {
      stages_[i].received++;
      if (!std::visit([&](const auto& step) { return apply(step, stages_[i], row); }, aggregation_.steps[i]))
        return false;
    }
    return true;
  }
  void pass(Row row, size_t first_step) {
    if (apply_steps(row, first_step, stages_.size())) output(row);
  }

  std::shared_ptr<Table> finish() {
    for (size_t i = 0; i < stages_.size(); i++) drain(i);
    table_->total = total();
    return std::move(table_);
  }

  void drain(size_t step) {
    if (const std::unique_ptr<SortedRows>& sorted = stages_[step].sorted) {
      for (const NumberedRow& kept : sorted->take_sorted()) pass(new_row(kept), step + 1);
    }
    const std::unique_ptr<Groups>& groups = stages_[step].groups;
    for (size_t group = 0; groups && group < groups->size(); group++) {
      const Row row = new_row();
      groups->write(group, row);
      pass(row, step + 1);
    }
  }

  // The first merged step, if the shards do a share of it.
  Stage* shared_stage() {
    return query_.nearest || merged_from_ == stages_.size() ? nullptr : &stages_[merged_from_];
  }
  [[nodiscard]] size_t rows_before_end_of_limit() const {
    const auto& limit = std::get<LimitStep>(aggregation_.steps[merged_from_]);
    return limit.offset + limit.count;
  }

  // The KNN distance takes the place of the document. The values of the later LOAD steps follow the columns.
  void write_row(Row row, PartWriter& out) {
    out.number(1);
    out.value(source_->knn_distance(row));
    for (const Value& value : row.subspan(1)) out.value(value);
    for (const Step& step : std::span(aggregation_.steps).subspan(merged_from_)) {
      if (const auto* load = std::get_if<LoadStep>(&step)) out.value(source_->load(*load, row, scratch_));
    }
  }
  Row read_row(PartReader& in, Arena& arena) const {
    Work::require_room(arena.bytes());
    const Row row{arena.make<Value>(width_), width_};
    for (Value& value : row) value = in.value(arena);
    return row;
  }

  void pass_nearest(Vector<NumberedRow>& rows, size_t count) {
    const SortStep by_distance{.keys = {{Aggregation::kDocumentColumn}}};
    std::sort(rows.begin(), rows.end(), RowOrder{&by_distance, &work_});
    for (const NumberedRow& row : std::span(rows).first(std::min(count, rows.size()))) pass(new_row(row), 0);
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
  bool apply(const LoadStep& step, Stage& stage, Row row) {
    row[step.column] = source_ != nullptr ? source_->load(step, row, scratch_) : row[stage.carried_column];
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
    work_.spend(2 * row.size() + Value::list(row).weight() / Work::kBytesPerStep);
    sorted_bytes_ -= stage.sorted->bytes();
    stage.sorted->offer({row, stage.received});
    sorted_bytes_ += stage.sorted->bytes();
    Work::require_room(kept_.bytes() + sorted_bytes_);
    return false;
  }
  static bool apply(const GroupStep& /*step*/, Stage& stage, Row row) {
    stage.groups->add(row);
    return false;
  }

  Value evaluate(const Expression& expression, Row row) {
    const Value result = expression.evaluate(row, scratch_);
    work_.spend(4 * expression.terms() + scratch_.bytes() / kScratchBytesPerStep);
    return result;
  }

  Value copy_value(const Value& value, Arena& arena) {
    const size_t bytes = value.weight();
    work_.spend(2 + bytes / Work::kBytesPerStep);
    Work::require_room(kept_.bytes() + sorted_bytes_ + table_->arena.bytes() + bytes);
    return value.copy_to(arena);
  }

  void output(Row row) {
    pairs_.clear();
    for (const OutputColumn& column : aggregation_.output) {
      const Value& value = row[column.matches != 0 ? column.matches : column.column];
      if (column.hidden || value.kind() == Value::Kind::kMissing) continue;
      if (!column.spread) {
        pairs_.insert(pairs_.end(), {Value::text(column.name), value});
        continue;
      }
      PartReader::require(value.is_list() && value.items().size() % 2 == 0);
      for (size_t i = 0; i < value.items().size(); i += 2) {
        const Value& name = value.items()[i];
        PartReader::require(name.is_text());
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
  const Query& query_;
  const RowSource* const source_;
  Work& work_;
  const size_t merged_from_;
  size_t width_;
  Arena scratch_;  // for the current row
  Arena kept_;     // for the stages
  std::vector<Stage> stages_;
  size_t sorted_bytes_ = 0;
  Vector<Value> pairs_;
  std::shared_ptr<Table> table_ = std::make_shared<Table>();
};

}  // namespace

std::shared_ptr<Table> aggregate(const Aggregation& aggregation, const Query& query, const KeyView& view,
                                 Work& work) {
  const RowSource source(aggregation, query, view, nullptr, work);
  return Pipeline(aggregation, query, &source, work).run();
}

void aggregate_part(const Aggregation& aggregation, const Query& query, const KeyView& view,
                    const Scope* scope, Work& work, PartWriter& out) {
  const RowSource source(aggregation, query, view, scope, work);
  Pipeline(aggregation, query, &source, work).write_part(out);
}

std::shared_ptr<Table> merge_aggregation(const Aggregation& aggregation, const Query& query, Parts parts,
                                         Work& work) {
  return Pipeline(aggregation, query, nullptr, work).merge(parts);
}

std::shared_ptr<Table> aggregate_rows(const Aggregation& aggregation, std::span<const std::span<Value>> rows,
                                      Work& work) {
  const Query none;
  return Pipeline(aggregation, none, nullptr, work).run_on(rows);
}

Value load_from_key(const LoadStep& step, const KeyView& view, Id id, Arena& arena, Work& work) {
  using enum LoadStep::What;
  if (step.what == kKey) return Value::text(view.key(id, arena));
  if (step.what == kField) return view.read_field(id, step.position, arena, work);
  if (step.what == kSortKey) return view.read_sort_key(id, step.position, arena, work);
  if (!step.location) return view.read_all(id, step.what == kAllAsMatches, arena, work);
  return step.what == kMatches ? view.read_matches(id, *step.location, arena, work)
                               : view.read(id, *step.location, arena, work);
}

}  // namespace kvasir::search
