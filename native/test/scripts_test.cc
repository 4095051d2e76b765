// Programs inside the server: what their commands may, and what the stream gets of them.
#include <functional>

#include "engine_fixture.h"

using namespace kvasir;
using kvasir::test::EngineFixture;
using kvasir::test::read_commands;

namespace {

// A server whose EVAL runs a function of the test in place of a program.
class Programs : public EngineFixture {
 public:
  Programs() {
    current = this;
    add("eval", Program::kSource, kCmdNoscript | kCmdStale | kCmdMayReplicate);
    add("eval_ro", Program::kSource, kCmdNoscript | kCmdReadonly);
    add("evalsha", Program::kDigest, kCmdNoscript | kCmdStale | kCmdMayReplicate);
  }

  std::string run(const char* command, const char* source, std::function<void(Scripts&)> body) {
    program_ = std::move(body);
    if (client_ == nullptr) client_ = connect();
    client_->run({command, source, "0"});
    return client_->replies();
  }
  static std::string call(Scripts& s, std::initializer_list<const char*> words) {
    const std::vector<Slice> argv(words.begin(), words.end());
    return s.call(argv).str();
  }

 private:
  void add(const char* name, Program program, uint64_t flags) {
    auto c = std::make_unique<Command>();
    c->name = c->fullname = name;
    c->arity = -3;
    c->flags = flags;
    c->program = program;
    c->handler = [](Call& call) {
      Scripts& scripts = current->engine.scripts;
      if (!scripts.begin(call)) return;
      current->program_(scripts);
      scripts.end();
      call.reply().ok();
    };
    engine.core.table.add(std::move(c));
  }
  static Programs* current;
  std::function<void(Scripts&)> program_;
  std::unique_ptr<Peer> client_;
};
Programs* Programs::current = nullptr;

}  // namespace

TEST(what_a_program_changes_is_one_transaction) {
  Programs f;
  ReplicationLog::Reader reader(&f.engine.stream);
  f.run("eval", "", [](Scripts& s) {
    CHECK_EQ(Programs::call(s, {"SET", "a", "1"}), "+OK\r\n");
    CHECK_EQ(Programs::call(s, {"GET", "a"}), "$1\r\n1\r\n");
    CHECK_EQ(Programs::call(s, {"SET", "b", "2"}), "+OK\r\n");
  });
  f.run("eval", "", [](Scripts& s) { Programs::call(s, {"SET", "c", "3"}); });
  CHECK_EQ(read_commands(reader), "MULTI;SELECT 0;SET a 1;SET b 2;EXEC;SET c 3;");
}

TEST(a_program_says_who_gets_its_changes) {
  Programs f;
  ReplicationLog::Reader reader(&f.engine.stream);
  f.run("eval", "", [](Scripts& s) {
    s.replicate_to(kToNobody);
    Programs::call(s, {"SET", "a", "1"});
    s.replicate_to(kToAll);
    Programs::call(s, {"SET", "b", "2"});
  });
  // The next program, and other commands, know nothing of that.
  f.run("eval", "", [](Scripts& s) {
    s.replicate_to(kToNobody);
    Programs::call(s, {"SET", "c", "3"});
  });
  f.run("eval", "", [](Scripts& s) { Programs::call(s, {"SET", "d", "4"}); });
  CHECK_EQ(read_commands(reader), "SELECT 0;SET b 2;SET d 4;");
}

TEST(a_database_that_a_program_selects_is_its_own) {
  Programs f;
  f.run("eval", "", [](Scripts& s) {
    Programs::call(s, {"SELECT", "2"});
    Programs::call(s, {"SET", "a", "two"});
  });
  f.run("eval", "", [](Scripts& s) {
    CHECK_EQ(Programs::call(s, {"GET", "a"}), "$-1\r\n");
    Programs::call(s, {"SELECT", "2"});
    CHECK_EQ(Programs::call(s, {"GET", "a"}), "$3\r\ntwo\r\n");
  });
}

TEST(commands_are_refused_by_the_rules_for_programs) {
  Programs f;
  f.run("eval", "", [](Scripts& s) {
    CHECK_EQ(Programs::call(s, {"NOSUCH"}), "-ERR Unknown command called from script\r\n");
    CHECK_EQ(Programs::call(s, {"GET"}), "-ERR Wrong number of args calling command from script\r\n");
    CHECK_EQ(Programs::call(s, {"EVAL", "", "0"}), "-ERR This Valkey command is not allowed from script\r\n");
  });
  const char* refused = "-ERR Write commands are not allowed from read-only scripts.\r\n";
  const auto write = [&](Scripts& s) { CHECK_EQ(Programs::call(s, {"SET", "a", "1"}), refused); };
  f.run("eval_ro", "", write);
  f.run("eval", "#!lua flags=no-writes\n", write);
  f.engine.scripts.by_digest.declare("abc", {.number = 1, .flags = kProgramNoWrites});
  f.run("evalsha", "ABC", write);
}

TEST(a_program_that_would_write_is_not_begun_where_it_must_not) {
  Programs f;
  bool ran = false;
  const auto body = [&](Scripts&) { ran = true; };
  CHECK_EQ(f.run("eval_ro", "#!lua\n", body),
           "-ERR Can not execute a script with write flag using *_ro command.\r\n");
  f.engine.core.keyspace.mode.replica = f.engine.core.primary_alive =
      f.engine.core.keyspace.replica_read_only = true;
  CHECK_EQ(f.run("eval", "#!lua\n", body), "-READONLY You can't write against a read only replica.\r\n");
  CHECK(!ran);
  CHECK_EQ(f.run("eval", "#!lua flags=no-writes\n", body), "+OK\r\n");
  CHECK(ran);
}

TEST_MAIN()
