// The history of changes and who follows it: offsets, the backlog, what a replica passes on, WAIT.
#include "state/replication/replication.h"

#include <fcntl.h>
#include <unistd.h>

#include <cstdlib>
#include <fstream>
#include <sstream>

#include "engine_fixture.h"

using namespace kvasir;
using kvasir::test::EngineFixture;
using kvasir::test::read_commands;

namespace {

std::unique_ptr<EngineFixture::Peer> primary_of(EngineFixture& f) {
  auto p = f.connect();
  f.engine.core.keyspace.mode.replica = true;
  f.engine.core.replication.record_from(1000);
  f.engine.core.replication.primary = p.get();
  p->flags.primary = true;
  return p;
}

std::unique_ptr<EngineFixture::Peer> online_replica(EngineFixture& f) {
  auto r = f.connect();
  r->flags.replica = true;
  r->replica = std::make_unique<ReplicaLink>();
  r->replica->stage = ReplicaStage::kOnline;
  f.engine.core.replication.add(r.get());
  return r;
}

}  // namespace

TEST(offsets_of_the_history_stand_still_while_nothing_is_recorded) {
  EngineFixture f;
  Replication& r = f.engine.core.replication;
  const auto c = f.connect();
  ReplicationLog::Reader aof(&f.engine.stream);
  c->run({"SET", "a", "1"});
  CHECK(f.engine.stream.offset() > 0);
  CHECK_EQ(r.offset(), 1);
  r.record_from(500);
  CHECK_EQ(r.offset(), 500);
  const uint64_t before = f.engine.stream.offset();
  c->run({"SET", "a", "2"});
  CHECK_EQ(r.offset(), 500 + static_cast<int64_t>(f.engine.stream.offset() - before));
  r.stop_recording();
  const int64_t rests = r.offset();
  c->run({"SET", "a", "3"});
  CHECK_EQ(r.offset(), rests + 1);
}

TEST(the_backlog_gives_what_it_has_and_no_more) {
  EngineFixture f;
  Replication& r = f.engine.core.replication;
  const auto c = f.connect();
  r.record_from(0);
  r.backlog_size = 100'000;
  for (int i = 0; i < 10'000; i++) {
    c->run({"SET", "key", std::to_string(i).c_str()});
    r.trim();
  }
  CHECK_EQ(r.length(), 100'000);
  CHECK_EQ(r.first_offset(), r.offset() - 100'000);
  CHECK(r.reader_from(r.first_offset() - 1) == nullptr);
  CHECK(r.reader_from(r.offset() + 1) == nullptr);
  CHECK(f.engine.stream.held_bytes() < 150'000);
  // Any place in it, up to the end.
  const auto all = r.reader_from(r.first_offset());
  for (int64_t at = r.first_offset(); at <= r.offset(); at += 777) {
    const auto reader = r.reader_from(at);
    CHECK_EQ(static_cast<int64_t>(reader->pending()), r.offset() - at);
    iovec mine, whole;
    const auto skip = static_cast<uint64_t>(at - r.first_offset());
    if (reader->peek(&mine, 1) == 0) continue;
    CHECK_EQ(all->peek(&whole, 1, skip), 1);
    CHECK(mine.iov_base == whole.iov_base);
  }
  const auto end = r.reader_from(r.offset());
  c->run({"SET", "key", "last"});
  CHECK_EQ(read_commands(*end), "SET key last;");
}

TEST(what_the_primary_sends_is_done_and_passed_on_as_it_came) {
  EngineFixture f;
  const auto primary = primary_of(f);
  ReplicationLog::Reader reader(&f.engine.stream);
  primary->run({"SELECT", "2"});
  primary->run({"SET", "a", "1"});
  primary->run({"PING"});
  CHECK_EQ(read_commands(reader), "SELECT 2;SET a 1;PING;");
  CHECK_EQ(primary->replies(), "");
  CHECK_EQ(f.engine.core.keyspace.db(2).size(), 1U);
  CHECK_EQ(f.engine.stream.database(), 2);
  CHECK_EQ(f.engine.core.replication.offset(), 1000 + 23 + 27 + 14);
}

TEST(half_a_transaction_counts_when_it_is_whole) {
  EngineFixture f;
  const auto primary = primary_of(f);
  ReplicationLog::Reader reader(&f.engine.stream);
  primary->run({"MULTI"});
  primary->run({"SET", "a", "1"});
  CHECK_EQ(f.engine.core.replication.offset(), 1000);
  CHECK_EQ(f.engine.core.keyspace.db(0).size(), 0U);
  primary->run({"EXEC"});
  CHECK_EQ(read_commands(reader), "MULTI;SET a 1;EXEC;");
  // The connection goes in the midst of the next: nothing of it is left.
  primary->run({"MULTI"});
  primary->run({"SET", "b", "1"});
  f.engine.primary_stream.reset();
  primary->transaction.reset();
  primary->run({"SET", "c", "1"});
  CHECK_EQ(read_commands(reader), "SET c 1;");
}

TEST(the_aof_of_a_replica_has_what_changes_its_data) {
  char name[] = "/tmp/kvasir-replica-aof-XXXXXX";
  const int fd = mkstemp(name);
  {
    EngineFixture f;
    const auto primary = primary_of(f);
    f.engine.aof.open(fd, 0, 0);
    primary->run({"SELECT", "2"});
    primary->run({"PING"});
    primary->run({"SET", "a", "1"});
    // A writable replica: its own affair, in its own database.
    f.engine.core.keyspace.replica_read_only = false;
    const auto c = f.connect();
    const uint64_t before = f.engine.stream.offset();
    c->run({"SET", "mine", "1"});
    CHECK_EQ(f.engine.stream.offset(), before);
    primary->run({"SET", "b", "1"});
    CHECK(f.engine.aof.flush_and_sync(1));
    std::stringstream file;
    file << std::ifstream(name).rdbuf();
    std::string words;
    for (std::string line; std::getline(file, line);) {
      if (line[0] != '*' && line[0] != '$') words += line.substr(0, line.size() - 1) + " ";
    }
    CHECK_EQ(words, "SELECT 2 SET a 1 SELECT 0 SET mine 1 SELECT 2 SET b 1 ");
    CHECK_EQ(f.engine.aof.waiting(), 0U);
  }
  unlink(name);
}

TEST(a_replica_refuses_writes_and_an_orphan_perhaps_everything) {
  EngineFixture f;
  const auto primary = primary_of(f);
  const auto c = f.connect();
  c->run({"SET", "a", "1"});
  CHECK(c->replies().starts_with("-READONLY "));
  c->run({"GET", "a"});
  CHECK_EQ(c->replies(), "$-1\r\n");
  f.engine.core.settings.replica_serve_stale_data = false;
  c->run({"GET", "a"});
  CHECK(c->replies().starts_with("-MASTERDOWN "));
  f.engine.core.primary_alive = true;
  c->run({"GET", "a"});
  CHECK_EQ(c->replies(), "$-1\r\n");
}

TEST(wait_ends_when_enough_replicas_have_acknowledged) {
  EngineFixture f;
  f.engine.core.replication.record_from(0);
  const auto replica = online_replica(f);
  const auto c = f.connect();
  CHECK(c->run({"WAIT", "0", "0"}) == Executed::kDone);
  CHECK_EQ(c->replies(), ":1\r\n");
  c->run({"SET", "a", "1"});
  c->replies();
  CHECK(c->run({"WAIT", "1", "0"}) == Executed::kBlocked);
  CHECK(f.engine.core.replication.wants_acks);
  const std::string offset = std::to_string(f.engine.core.replication.offset());
  replica->run({"REPLCONF", "ACK", "10"});
  f.engine.waits.end_overdue();
  CHECK_EQ(c->replies(), "");
  replica->run({"REPLCONF", "ACK", offset.c_str()});
  f.engine.waits.end_overdue();
  CHECK_EQ(c->replies(), ":1\r\n");
  CHECK_EQ(replica->replies(), "");
  // Less than enough, when the time is over.
  c->run({"SET", "a", "2"});
  c->replies();
  CHECK(c->run({"WAIT", "1", "1"}) == Executed::kBlocked);
  f.engine.core.mono_ms += 2;
  f.engine.waits.end_overdue();
  CHECK_EQ(c->replies(), ":0\r\n");
}

TEST_MAIN()
