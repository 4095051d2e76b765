#include "net/tier/disk_waiter.h"

#include "check.h"
#include "net/reactor_fixture.h"

using namespace kvasir;

TEST(jobs_end_in_order_while_their_regions_are_reused) {
  const auto file = TierFile::create("/var/tmp", 6 * TierFile::kRegionBytes);
  test::PollPoller poller;
  DiskWaiter waiter(file.get(), &poller);
  const std::string value(100'000, 'v');
  std::deque<uint64_t> awaited;
  std::vector<DiskWaiter::Job> jobs;
  for (int i = 0; i < 300; i++) {
    ColdRef ref{};
    CHECK(file->append(value, TierFile::Purpose::kMove, &ref));
    awaited.push_back(ref.offset());
    jobs.push_back({ref});
    waiter.submit(&jobs);
    CHECK(file->load(ref)->slice() == Slice(value));
    // The last jobs are left to the destructor.
    while (awaited.size() > 50) {
      waiter.collect(&jobs);
      for (const DiskWaiter::Job& job : std::exchange(jobs, {})) {
        CHECK_EQ(job.front().offset(), awaited.front());
        awaited.pop_front();
      }
    }
  }
}

TEST_MAIN()
