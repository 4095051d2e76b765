// What the adaptive policies learn from scripted hits.
#include "keyspace/adaptive/reuse_model.h"

#include "check.h"

using namespace kvasir;

namespace {

constexpr uint32_t kReadOnce = ReuseModel::kIntervals;

// A thousand keys of the class stay up to `age`, at which `hits` of them are read.
void observe_cohort(ReuseModel& model, uint32_t key_class, uint32_t age, int hits) {
  for (uint32_t at = 0; at <= age; at++) model.record_exposure(key_class, at, 1000, true);
  for (int i = 0; i < hits; i++) model.record_read(key_class, age);
}

TEST(the_model_needs_evidence_and_loses_it_with_time) {
  ReuseModel model;
  observe_cohort(model, 0, 100, 40);
  model.learn();
  CHECK(!model.is_trained());
  observe_cohort(model, 0, 100, 40);
  model.learn();
  CHECK(model.is_trained());
  for (int i = 0; i < 100; i++) model.learn();
  CHECK(!model.is_trained());
}

TEST(a_class_with_more_hits_is_worth_more) {
  ReuseModel model;
  observe_cohort(model, 0, 100, 20);
  observe_cohort(model, kReadOnce, 100, 900);
  model.learn();
  CHECK(model.density(kReadOnce, 50) > 5 * model.density(0, 50));
  CHECK(model.density(kReadOnce, ReuseModel::kMaxAge) == 0);
}

TEST(a_key_of_a_loop_gains_worth_as_its_turn_nears) {
  ReuseModel model;
  observe_cohort(model, 0, 300, 1000);
  model.learn();
  CHECK(model.density(0, 250) > model.density(0, 20));
}

TEST(keys_that_are_deleted_before_their_hits_are_worth_less) {
  ReuseModel kept, deleted;
  for (int i = 0; i < 5000; i++) deleted.record_deletion(0, 100);
  for (ReuseModel* model : {&kept, &deleted}) {
    observe_cohort(*model, 0, 300, 1000);
    model->learn();
  }
  CHECK(deleted.density(0, 20) < kept.density(0, 20) / 2);
}

TEST(hits_raise_the_class_and_replacements_lower_it) {
  ReuseModel model;
  uint32_t key_class = 0;
  for (int i = 0; i < 20; i++) key_class = model.record_read(key_class, 100);
  CHECK_EQ(key_class / ReuseModel::kIntervals, ReuseModel::kMaxReads);
  CHECK_EQ(ReuseModel::class_after_write(key_class, 1), key_class);
  for (uint32_t i = 0; i < ReuseModel::kMaxReads; i++)
    key_class = ReuseModel::class_after_write(key_class, 100);
  CHECK_EQ(key_class, 0U);
}

}  // namespace

TEST_MAIN()
