// KeyWriter, the observers of the keyspace and the temporary edits of a replica.
#include "keyspace/key_writer.h"

#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include <csignal>
#include <string>

#include "check.h"
#include "command_bench.h"
#include "types/set/set.h"

using namespace kvasir;

namespace {

class CallbackLog final : private KeyObserver {
 public:
  explicit CallbackLog(Keyspace* ks) : KeyObserver(&ks->observers, kObserveChanges | kObservePresence) {}
  using KeyObserver::set_observing;
  std::string take() { return std::exchange(log_, {}); }

 private:
  void on_changed(const Database&, Slice key, uint64_t, bool) override {
    log_ += "changed:" + key.str() + " ";
  }
  void on_ready(const Database&, Slice key, Type) override { log_ += "ready:" + key.str() + " "; }
  void on_gone(const Database&, Slice key) override { log_ += "gone:" + key.str() + " "; }
  void before_flush(int db) override { log_ += "flush:" + std::to_string(db) + " "; }
  void before_swap(int a, int b) override { log_ += "swap:" + std::to_string(a) + std::to_string(b) + " "; }
  void after_swap(int, int) override { log_ += "swapped "; }
  std::string log_;
};

// Whether the edit of a set {a, b} aborts the process.
template <class F>
bool edit_aborts(F&& edit) {
  const pid_t child = fork();
  if (child == 0) {
    const rlimit no_core{0, 0};
    setrlimit(RLIMIT_CORE, &no_core);
    close(STDERR_FILENO);
    CommandBench b;
    b.run("SADD s a b");
    Keyspace& ks = b.core.keyspace;
    {
      KeyWriter key(ks, ks.db(0), ks.ref(0, "s"));
      edit(ks, key);
    }
    _exit(0);
  }
  int status = 0;
  waitpid(child, &status, 0);
  return WIFSIGNALED(status) && WTERMSIG(status) == SIGABRT;
}

}  // namespace

TEST(misuse_aborts) {
  CHECK(!edit_aborts(
      [](Keyspace&, KeyWriter& key) { key.changed_without_event(set_remove(&key.edit(), "a")); }));
  CHECK(edit_aborts([](Keyspace&, KeyWriter& key) { set_remove(&key.edit(), "a"); }));
  CHECK(edit_aborts([](Keyspace&, KeyWriter& key) { key.remove(false); }));
  CHECK(edit_aborts([](Keyspace&, KeyWriter& key) {
    set_remove(&key.edit(), "a");
    key.unchanged();
  }));
  CHECK(edit_aborts([](Keyspace& ks, KeyWriter&) { const KeyWriter again(ks, ks.db(0), ks.ref(0, "s")); }));
}

TEST(a_writer_survives_table_growth) {
  CommandBench b;
  Keyspace& ks = b.core.keyspace;
  b.run("SADD s a");
  {
    KeyWriter existing(ks, ks.db(0), ks.ref(0, "s"));
    KeyWriter missing(ks, ks.db(0), ks.ref(0, "new"), Lookup::kUpsert);
    for (int i = 0; i < 500; i++) b.run("SET k" + std::to_string(i) + " v");
    b.signals.events.clear();
    set_remove(&existing.edit(), "a");
    existing.changed(kNotifySet, "srem");
    missing.set(Entry::make_string("new", "v"));
    missing.changed(kNotifyString, "set");
  }
  CHECK_EQ(b.signals.events, "new:new set:new srem:s del:s ");
  CHECK_EQ(b.run("EXISTS s"), ":0");
  CHECK_EQ(b.run("GET new"), "$1 v");
  CHECK_EQ(b.run("DBSIZE"), ":501");
}

TEST(observers_are_called_while_active) {
  CommandBench b;
  CallbackLog log(&b.core.keyspace);
  b.run("SET a 1");
  CHECK_EQ(log.take(), "");
  log.set_observing(true);
  b.run("RPUSH l x");
  CHECK_EQ(log.take(), "ready:l changed:l ");
  b.run("LREM l 0 y");
  CHECK_EQ(log.take(), "");
  b.run("LPOP l");
  CHECK_EQ(log.take(), "gone:l changed:l ");
  b.run("SWAPDB 0 1");
  CHECK_EQ(log.take(), "swap:01 swapped ");
  b.run("FLUSHALL SYNC");
  CHECK_EQ(log.take(), "flush:-1 ");
  CHECK_EQ(b.changes, 1U);
}

TEST(a_store_command_expires_its_destination_first) {
  const std::pair<const char*, const char*> commands[] = {{"BITOP OR d text", "set"},
                                                          {"SUNIONSTORE d s", "sunionstore"},
                                                          {"SORT s STORE d", "sortstore"},
                                                          {"ZUNIONSTORE d 1 s", "zunionstore"}};
  for (const auto& [command, event] : commands) {
    CommandBench b;
    b.run("SET text x");
    b.run("SADD s 1");
    b.run("MSETEX 1 d old PXAT 1");
    b.run(command);
    CHECK(b.signals.events.starts_with("expired:d "));
    CHECK(b.signals.events.ends_with(std::string("new:d ") + event + ":d "));
  }
}

TEST(set_in_place_on_a_writable_replica_registers_the_ttl) {
  CommandBench b;
  b.run("SET k a EX 100");
  Keyspace& ks = b.core.keyspace;
  ks.mode.replica = true;
  ks.replica_read_only = false;
  b.run("SET k b EX 1");
  CHECK_EQ(ks.replica_keys.size(), 1U);
}

TEST(pfcount_on_a_replica_caches_temporarily) {
  CommandBench b;
  b.run("PFADD p a b");
  const std::string original = b.run("GET p");
  b.core.keyspace.mode.replica = true;
  CHECK_EQ(b.run("PFCOUNT p"), ":2");
  CHECK_EQ(b.changes, 0U);
  CHECK(b.run("GET p") != original);
  b.core.local_edits.undo();
  CHECK_EQ(b.run("GET p"), original);

  // A later write is not undone.
  b.run("PFCOUNT p");
  b.core.keyspace.replica_read_only = false;
  b.run("SET p other");
  b.core.local_edits.undo();
  CHECK_EQ(b.run("GET p"), "$5 other");
}

TEST_MAIN()
