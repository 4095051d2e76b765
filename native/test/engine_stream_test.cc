// What commands leave for the replication log when they go through the engine, with and without a reader.
#include "engine_fixture.h"

using namespace kvasir;
using kvasir::test::EngineFixture;
using kvasir::test::read_commands;

TEST(a_transaction_is_propagated_as_its_commands) {
  EngineFixture f;
  const auto b = f.connect();
  ReplicationLog::Reader reader(&f.engine.stream);
  b->run({"MULTI"});
  b->run({"SET", "a", "1"});
  b->run({"GET", "a"});
  b->run({"SET", "b", "2"});
  b->run({"EXEC"});
  b->run({"SET", "c", "3"});
  CHECK_EQ(read_commands(reader), "MULTI;SELECT 0;SET a 1;SET b 2;EXEC;SET c 3;");
}

// EXEC says that it is not to be propagated itself; without a reader nobody takes that back.
TEST(what_was_left_while_nobody_read_does_not_swallow_a_command) {
  EngineFixture f;
  const auto b = f.connect();
  b->run({"MULTI"});
  b->run({"SET", "a", "1"});
  b->run({"EXEC"});
  ReplicationLog::Reader reader(&f.engine.stream);
  b->run({"SET", "b", "2"});
  b->run({"SET", "c", "3"});
  CHECK_EQ(read_commands(reader), "SELECT 0;SET b 2;SET c 3;");
}

TEST_MAIN()
