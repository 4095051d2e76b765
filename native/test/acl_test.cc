// What users may do: one request against the compiled rules of one user.
#include "state/clients/acl.h"

#include <initializer_list>

#include "engine_fixture.h"
#include "state/requests/key_access.h"

using namespace kvasir;

namespace {

constexpr uint64_t kKeyspace = 1, kReadCategory = 2, kWriteCategory = 4;

struct Word {
  const char* name;
  int id;
};

// A command with one range of keys, from `first` to `last` as in key specs.
std::unique_ptr<Command> command(Word word, uint64_t categories, uint32_t key_flags, int first = 1,
                                 int last = 0) {
  auto c = std::make_unique<Command>();
  c->name = c->fullname = word.name;
  c->id = word.id;
  c->arity = -1;
  c->acl_categories = categories;
  if (key_flags != 0) {
    c->key_specs = {static_cast<int32_t>(key_flags), 1, first, 0, 1, last, 1, 0};
    c->first_key = first;
    c->last_key = last == 0 ? first : last;
    c->key_step = 1;
  }
  return c;
}

class Fixture {
 public:
  Fixture() : core(4, false, nullptr, &hooks_, &stream_) {
    get = core.table.add(command({"get", 1}, kReadCategory, kKeyReads | kKeyAccess));
    lpush = core.table.add(command({"lpush", 2}, kWriteCategory, kKeyReadsAndWrites | kKeyInsert));
    exists = core.table.add(command({"exists", 3}, kReadCategory, kKeyReads, 1, -1));
    ping = core.table.add(command({"ping", 70}, 0, 0));
    publish = core.table.add(command({"publish", 71}, 0, 0));
    publish->traits = static_cast<uint32_t>(Trait::kPublishes);
    psubscribe = core.table.add(command({"psubscribe", 72}, 0, 0));
    psubscribe->traits = static_cast<uint32_t>(Trait::kTakesPatterns);
    auto c = command({"copy", 73}, kKeyspace, kKeyReads | kKeyAccess);
    c->db_args = DbArgs::kCopy;
    copy = core.table.add(std::move(c));
    c = command({"flushall", 74}, kKeyspace, 0);
    c->flags = kCmdAllDbs;
    flushall = core.table.add(std::move(c));
    c = command({"select", 75}, 0, 0);
    c->db_args = DbArgs::kSelect;
    select = core.table.add(std::move(c));
    user.selectors.emplace_back();
    user.restricted = true;
  }

  // The first selector allows the command then.
  void allow(const Command* c) { allow(&user.selectors[0], c); }
  static void allow(Selector* s, const Command* c) {
    s->commands.resize(2);
    s->commands[static_cast<size_t>(c->id) / 64] |= 1ULL << (c->id % 64);
  }
  static Selector everything() {
    Selector s;
    s.all_commands = s.all_keys = s.all_channels = s.all_databases = true;
    return s;
  }

  // What is denied and where, as "key 2"; "" if nothing is.
  std::string check(const Command* c, std::initializer_list<const char*> args, int db = 0) {
    std::vector<Slice> argv{c->name};
    argv.insert(argv.end(), args.begin(), args.end());
    const AclVerdict v = check_acl(core, &user, *c, argv, db);
    static const char* kNames[] = {"", "database", "command", "key", "auth", "channel"};
    return v.allowed() ? ""
                       : std::string(kNames[static_cast<size_t>(v.denied)]) + ' ' + std::to_string(v.arg);
  }

 private:
  NoHooks hooks_;
  ReplicationLog stream_;

 public:
  Core core;
  User user;
  Command *get, *lpush, *exists, *ping, *publish, *psubscribe, *copy, *flushall, *select;
};

}  // namespace

TEST(patterns_match_as_globs_do) {
  const auto matches = [](const char* pattern, const char* s) { return AclPattern(pattern).matches(s); };
  CHECK(matches("ab", "ab"));
  CHECK(!matches("ab", "abc"));
  CHECK(matches("ab*", "ab"));
  CHECK(matches("ab*", "abc"));
  CHECK(!matches("ab*", "a"));
  CHECK(matches("a?c", "abc"));
  CHECK(matches("a\\*", "a*"));
  CHECK(!matches("a\\*", "ab"));
  CHECK(matches("*b*", "abc"));
  CHECK(matches("", ""));
  CHECK(!matches("", "a"));
  CHECK(matches("ab*", "abcdefgh"));
  CHECK(!matches("ab*", "acbdefgh"));
  for (const char* pattern : {"abcdefgh*", "abcdefghi*"}) {
    CHECK(matches(pattern, "abcdefghi"));
    CHECK(!matches(pattern, "abcdefg"));
    CHECK(!matches(pattern, "abcdefgx"));
  }
}

TEST(a_command_needs_its_bit_or_a_first_argument) {
  Fixture f;
  f.user.selectors[0] = Fixture::everything();
  f.user.selectors[0].all_commands = false;
  f.allow(f.ping);
  CHECK_EQ(f.check(f.ping, {}), "");
  CHECK_EQ(f.check(f.select, {"0"}), "command 0");
  f.user.selectors[0].first_arguments[f.select->id] = {"0"};
  CHECK_EQ(f.check(f.select, {"0"}), "");
  CHECK_EQ(f.check(f.select, {"1"}), "command 0");
  f.select->flags |= kCmdNoAuth;
  CHECK_EQ(f.check(f.select, {"1"}), "");
}

TEST(keys_need_a_pattern_with_all_of_the_access) {
  Fixture f;
  f.user.selectors[0] = Fixture::everything();
  f.user.selectors[0].all_keys = false;
  f.user.selectors[0].keys = {{AclPattern("r*"), KeyPermission::kRead},
                              {AclPattern("w*"), KeyPermission::kWrite}};
  CHECK_EQ(f.check(f.get, {"r1"}), "");
  CHECK_EQ(f.check(f.get, {"w1"}), "key 1");
  CHECK_EQ(f.check(f.lpush, {"w1", "x"}), "");
  CHECK_EQ(f.check(f.lpush, {"r1", "x"}), "key 1");
  // Whether a key exists may be asked with either.
  CHECK_EQ(f.check(f.exists, {"r", "w"}), "");
  CHECK_EQ(f.check(f.exists, {"r", "w", "x"}), "key 3");
  CHECK_EQ(f.check(f.ping, {"x"}), "");
}

TEST(channels_match_and_patterns_must_be_the_same) {
  Fixture f;
  f.user.selectors[0] = Fixture::everything();
  f.user.selectors[0].all_channels = false;
  f.user.selectors[0].channels = {AclPattern("a*"), AclPattern("b")};
  CHECK_EQ(f.check(f.publish, {"a1", "x"}), "");
  CHECK_EQ(f.check(f.publish, {"c", "a"}), "channel 1");
  CHECK_EQ(f.check(f.psubscribe, {"a*", "b"}), "");
  CHECK_EQ(f.check(f.psubscribe, {"b", "a1*"}), "channel 2");
}

TEST(databases_that_are_named_and_the_one_in_use) {
  Fixture f;
  f.user.selectors[0] = Fixture::everything();
  f.user.selectors[0].all_databases = false;
  f.user.selectors[0].databases = {0, 1};
  CHECK_EQ(f.check(f.get, {"k"}, 0), "");
  CHECK_EQ(f.check(f.get, {"k"}, 2), "database 0");
  CHECK_EQ(f.check(f.ping, {}, 2), "");
  CHECK_EQ(f.check(f.select, {"1"}, 2), "");
  CHECK_EQ(f.check(f.select, {"2"}, 0), "database 1");
  // There is none of that number: the command says so itself.
  CHECK_EQ(f.check(f.select, {"4"}, 0), "");
  CHECK_EQ(f.check(f.copy, {"a", "b", "DB", "1", "REPLACE", "DB", "3"}, 0), "database 7");
  CHECK_EQ(f.check(f.copy, {"a", "b", "DB", "3", "nonsense"}, 0), "");
  CHECK_EQ(f.check(f.copy, {"a", "b", "DB", "1"}, 3), "database 0");
  CHECK_EQ(f.check(f.flushall, {}, 0), "database 0");
  f.user.selectors[0].databases = {0, 1, 2, 3};
  CHECK_EQ(f.check(f.flushall, {}, 0), "");
}

TEST(one_selector_must_allow_all_of_it) {
  Fixture f;
  Selector read, write;
  read.all_databases = write.all_databases = true;
  Fixture::allow(&read, f.exists);
  Fixture::allow(&write, f.exists);
  read.keys = {{AclPattern("a"), 3}};
  write.keys = {{AclPattern("a"), 3}, {AclPattern("b"), 3}};
  f.user.selectors = {write, read};
  CHECK_EQ(f.check(f.exists, {"a", "b"}), "");
  // The selector that came furthest says what is missing.
  CHECK_EQ(f.check(f.exists, {"a", "b", "c"}), "key 3");
  CHECK_EQ(f.check(f.get, {"a"}), "command 0");
}

TEST(sort_by_needs_to_read_every_key) {
  Fixture f;
  const std::vector<Slice> argv{"get", "a"};
  const auto all = [&] { return may_read_all_keys(f.core, &f.user, *f.get, argv, 0); };
  Selector s;
  s.all_commands = s.all_databases = true;
  s.keys = {{AclPattern("a"), 3}};
  f.user.selectors = {s, Fixture::everything()};
  f.user.selectors[1].all_commands = false;
  Fixture::allow(&f.user.selectors[1], f.ping);
  CHECK(!all());
  f.user.selectors[0].keys.push_back({AclPattern("*"), KeyPermission::kWrite});
  CHECK(!all());
  f.user.selectors[0].keys.push_back({AclPattern("*"), KeyPermission::kRead});
  CHECK(all());
  CHECK(may_read_all_keys(f.core, nullptr, *f.get, argv, 0));
}

TEST(a_user_who_may_do_everything_is_not_restricted) {
  Fixture f;
  User u;
  u.name = "u";
  u.selectors = {Selector(), Fixture::everything()};
  f.core.users.set(f.core, u);
  CHECK(!f.core.users.find("u")->restricted);
  u.selectors.pop_back();
  f.core.users.set(f.core, u);
  CHECK(f.core.users.find("u")->restricted);
  CHECK(f.core.users.remove(f.core, "u"));
  CHECK(!f.core.users.remove(f.core, "u"));
  CHECK(f.core.users.find("u") == nullptr);
}

TEST(a_default_user_with_a_password_or_off_makes_clients_log_in) {
  Fixture f;
  User u = f.core.users.standard();
  CHECK(!f.core.settings.auth_required);
  u.enabled = false;
  f.core.users.set(f.core, u);
  CHECK(f.core.settings.auth_required);
  u.enabled = true;
  f.core.users.set(f.core, u);
  CHECK(!f.core.settings.auth_required);
  u.nopass = false;
  f.core.users.set(f.core, u);
  CHECK(f.core.settings.auth_required);
}

TEST_MAIN()
