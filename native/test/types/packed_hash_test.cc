// Packed hashes against a model under seeded random operations: as values, and in a keyspace with expiry,
// copies, defragmentation and scans.
#include "types/hash/packed_hash.h"

#include <algorithm>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "base/math/rng.h"
#include "check.h"
#include "command_bench.h"
#include "engine/memory/defrag.h"
#include "keyspace/value.h"
#include "persist/aof/aof_object.h"
#include "persist/rdb/rdb_object.h"
#include "types/hash/hash.h"
#include "types/type_registry.h"

using namespace kvasir;

namespace {

struct Field {
  std::string name, value;
  int64_t deadline = kNoExpiry;
  bool operator==(const Field&) const = default;
};
using Fields = std::vector<Field>;

std::string text_of(const ListpackItem& item) {
  char digits[kInt64Chars + 1];
  return item.str(digits).str();
}

// Near a power of two, where the width of a number changes.
int64_t edge_number(Rng& rng) {
  const uint64_t v = (uint64_t{1} << rng.below(64)) + rng.below(3) - 1;
  return static_cast<int64_t>(rng.below(2) == 0 ? v : 0 - v);
}

std::string edge_text(Rng& rng) {
  constexpr size_t kLengths[] = {0,   1,   63,  64,  127,  128,  229,   230,
                                 231, 232, 255, 256, 4095, 4096, 65535, 65536};
  constexpr const char* kNotCanonical[] = {"-0", "00", "+1", "1 ", "-", "9223372036854775808", "1.0"};
  switch (rng.below(6)) {
    case 0:
      return std::string(kLengths[rng.below(std::size(kLengths))], static_cast<char>(230 + rng.below(26)));
    case 1:
      return kNotCanonical[rng.below(std::size(kNotCanonical))];
    case 2:
    case 3:
      return std::to_string(edge_number(rng));
    default:
      return "f" + std::to_string(rng.below(30));
  }
}

void check_packed(const PackedHashView& hash, const Fields& model) {
  CHECK(hash.is_consistent() && hash.size() == model.size() &&
        hash.own_bytes() <= mem_usable(hash.address()));
  int64_t earliest = PackedHash::kNever;
  bool dated = false;
  PackedHash::Pos at = hash.begin(), reading = at;
  for (const Field& field : model) {
    PackedHash::Record record;
    CHECK(hash.find(field.name) == at && hash.find(field.name, hash.begin()) == at);
    reading = hash.read(reading, &record);
    CHECK((Field{text_of(record.name), text_of(record.value), record.deadline} == field));
    at = hash.next(at);
    if (field.deadline == kNoExpiry) continue;
    dated = true;
    earliest = std::min(earliest, field.deadline);
  }
  CHECK(at == hash.end() && reading == at && hash.has_deadlines() == dated && hash.earliest() == earliest);
}

// The listpack must be the one that appending the same texts gives, byte for byte.
void check_listpack(const PackedHashView& hash, const Fields& model) {
  Listpack expected = Listpack::make();
  for (const Field& field : model) {
    expected.append(field.name);
    expected.append(field.value);
  }
  Listpack made = listpack_of(hash);
  CHECK(made.image() == expected.image());
  const PackedHash back = PackedHash::of_listpack(made);
  check_packed(back, model);
  mem_free(back.data());
  made.destroy();
  expected.destroy();
}

void change_packed(Rng& rng, bool dated, bool few_names, PackedHash* hash, Fields* model) {
  const std::string name = few_names                             ? "field" + std::to_string(rng.below(8))
                           : !model->empty() && rng.below(3) > 0 ? (*model)[rng.below(model->size())].name
                                                                 : edge_text(rng);
  // Most deadlines equal one that the hash has.
  const int64_t deadline = !dated || rng.below(2) == 0                 ? kNoExpiry
                           : hash->has_deadlines() && rng.below(4) > 0 ? hash->earliest()
                                                                       : edge_number(rng) & INT64_MAX;
  const auto field = std::ranges::find(*model, name, &Field::name);
  const PackedHash::Pos at = hash->find(name);
  CHECK((at == hash->end()) == (field == model->end()));
  if (field == model->end()) {
    const Field added{name, edge_text(rng), deadline};
    hash->append(name, added.value, deadline);
    // An absent field gets its old place back.
    auto place = model->begin();
    for (PackedHash::Pos i = hash->begin(); i != hash->find(name); i = hash->next(i)) ++place;
    CHECK(place == model->end() || hash->shares_names());
    model->insert(place, added);
    return;
  }
  switch (rng.below(4)) {
    case 0:
      field->value = edge_text(rng);
      {
        const PackedHash::Pos moved = hash->set_value(at, field->value);
        CHECK(moved == hash->find(name));
      }
      return;
    case 1:
      field->deadline = deadline;
      {
        const PackedHash::Pos moved = hash->set_deadline(at, deadline);
        CHECK(moved == hash->find(name));
      }
      return;
    case 2:
      model->erase(field);
      return hash->erase(at);
    default:
      const auto due = [&](const Field& f) { return f.deadline != kNoExpiry && f.deadline < deadline; };
      const size_t max = rng.below(4);
      const size_t expected = std::min(max, static_cast<size_t>(std::ranges::count_if(*model, due)));
      const size_t removed = hash->erase_due(deadline, max, [&](const PackedHash::Record& record) {
        const auto gone = std::ranges::find(*model, text_of(record.name), &Field::name);
        CHECK(gone != model->end() && due(*gone));
        model->erase(gone);
      });
      CHECK(removed == expected);
  }
}

using Hash = std::map<std::string, Field>;

Hash contents(CollectionView c) {
  Hash hash;
  hash_for_each(c, {}, [&](const Slice& name, const HashValue& value) {
    CHECK(hash.emplace(name.str(), Field{name.str(), text_of(value), value.deadline}).second);
  });
  return hash;
}

// The strings of a reply or of AOF commands, none of which has a blank or starts with * or $.
std::vector<std::string> words_of(const std::string& text) {
  std::vector<std::string> words;
  for (size_t at = 0, end; at < text.size(); at = end + 1) {
    end = std::min(text.find_first_of(" \r\n", at), text.size());
    if (end > at && text[at] != '*' && text[at] != '$') words.push_back(text.substr(at, end - at));
  }
  return words;
}

class Simulation {
 public:
  Simulation(uint64_t seed, uint64_t names) : rng_(seed), names_(names) {
    defrag_.settings.enabled = true;
    defrag_.scan.relocator.force = true;
  }

  void step() {
    const std::string key = "h" + std::to_string(rng_.below(3));
    const uint64_t what = rng_.below(100);
    if (what < 88) {
      write(key);
    } else if (what < 92) {
      ks().now_ms += static_cast<int64_t>(rng_.below(30));
    } else if (what < 94) {
      expire_actively();
    } else if (what < 95) {
      for (defrag_.request_pass(); defrag_.running();) defrag_.run_slice();
    } else if (what < 96 && model_.contains(key) && key != "h0") {
      run("COPY " + key + " h0 REPLACE");
      model_["h0"] = model_[key];
    } else if (what < 97) {
      run((rng_.below(2) == 0 ? "PERSIST " + key : "EXPIRE " + key + " 100000"));
    } else if (model_.contains(key)) {
      check_saved(key);
      check_reads(key);
    }
    check_keyspace();
  }

  std::set<Encoding> encodings;

 private:
  Keyspace& ks() { return bench_.core.keyspace; }
  std::string run(const std::string& line) {
    std::string reply = bench_.run(line);
    bench_.arena.reset();
    CHECK(reply[0] != '-');
    return reply;
  }
  bool hidden(const Field& field) { return field.deadline != kNoExpiry && field.deadline < ks().now_ms; }

  void write(const std::string& key) {
    const uint64_t n = rng_.below(names_);
    const std::string name = (n % 2 == 0 ? "f" : "") + std::to_string(n);
    const uint64_t length = rng_.below(400) == 0 ? 1100 : rng_.below(10) == 0 ? 100 : 5;
    const std::string value =
        rng_.below(3) == 0 ? std::to_string(edge_number(rng_)) : std::string(length, 'v');
    const int64_t deadline = ks().now_ms + 1 + static_cast<int64_t>(rng_.below(300));
    Hash& hash = model_[key];
    const bool live = hash.contains(name) && !hidden(hash[name]);
    switch (rng_.below(8)) {
      case 0:
        CHECK(run("HDEL " + key + " " + name) == (live ? ":1" : ":0"));
        if (live) hash.erase(name);
        break;
      case 1:
        run("HPEXPIREAT " + key + " " + std::to_string(deadline) + " FIELDS 1 " + name);
        if (live) hash[name].deadline = deadline;
        break;
      case 2:
        run("HPERSIST " + key + " FIELDS 1 " + name);
        if (live) hash[name].deadline = kNoExpiry;
        break;
      case 3:
        run("HSETEX " + key + " PXAT " + std::to_string(deadline) + " FIELDS 1 " + name + " " + value);
        hash[name] = {name, value, deadline};
        break;
      case 4:
        run("HSETEX " + key + " KEEPTTL FIELDS 1 " + name + " " + value);
        hash[name] = {name, value,
                      live && hash[name].deadline > ks().now_ms ? hash[name].deadline : kNoExpiry};
        break;
      default:
        run("HSET " + key + " " + name + " " + value);
        hash[name] = {name, value};
    }
    if (hash.empty()) model_.erase(key);
  }

  void expire_actively() {
    for (bool looked = true; looked;) ks().expire_fields(ks().db(0), 1 + rng_.below(5), &looked);
    for (auto& [key, hash] : model_) std::erase_if(hash, [&](const auto& f) { return hidden(f.second); });
    std::erase_if(model_, [](const auto& key) { return key.second.empty(); });
  }

  void check_keyspace() {
    CHECK(ks().db(0).size() == model_.size());
    size_t dated = 0;
    for (const auto& [key, hash] : model_) {
      const CollectionView c = bench_.entry(key.c_str())->collection();
      encodings.insert(c.encoding);
      CHECK(hash_size(c) == hash.size() && hash_has_deadlines(c) == (hash_filed_ms(c) != kNoExpiry));
      CHECK(hash_filed_ms(c) <= hash_earliest_deadline(c));
      dated += hash_has_deadlines(c) ? 1 : 0;
    }
    CHECK(ks().db(0).dated_hashes() == dated);
  }

  void check_saved(const std::string& key) {
    const Entry& entry = *bench_.entry(key.c_str());
    CHECK(contents(entry.collection()) == model_[key]);

    std::string rdb;
    RdbWriter out(&rdb, true);
    rdb_save_value(out, entry);
    RdbInput in(rdb);
    Entry* loaded = nullptr;
    const auto type = static_cast<uint8_t>(rdb_type_of(entry));
    CHECK(rdb_load_value(in, type, key, kNoExpiry, {}, &loaded) == RdbLoaded::kOk);
    CHECK(contents(loaded->collection()) == model_[key]);
    value_destroy(loaded);

    std::string aof;
    AofCommands commands(&aof);
    aof_write_entry(commands, entry);
    const std::vector<std::string> w = words_of(aof);
    Hash replayed;
    for (size_t i = 0; i < w.size() && w[i] != "PEXPIREAT";) {
      if (w[i] == "HSETEX") {
        replayed[w[i + 6]] = {w[i + 6], w[i + 7], std::stoll(w[i + 3])};
        i += 8;
      } else {
        if (w[i] != "HMSET") replayed[w[i]] = {w[i], w[i + 1]};
        i += 2;
      }
    }
    CHECK(replayed == model_[key]);
  }

  void check_reads(const std::string& key) {
    std::set<std::string> live, scanned;
    for (const auto& [name, field] : model_[key]) {
      if (!hidden(field)) live.insert(name);
    }
    std::string cursor = "0";
    do {
      const std::vector<std::string> reply = words_of(run("HSCAN " + key + " " + cursor + " NOVALUES"));
      cursor = reply[0];
      scanned.insert(reply.begin() + 1, reply.end());
    } while (cursor != "0");
    CHECK(scanned == live);

    const std::vector<std::string> some = words_of(run("HRANDFIELD " + key + " 3"));
    const std::vector<std::string> any = words_of(run("HRANDFIELD " + key + " -3"));
    const std::vector<std::string> one = words_of(run("HRANDFIELD " + key));
    CHECK(std::set(some.begin(), some.end()).size() == std::min<size_t>(3, live.size()));
    CHECK(any.size() == (live.empty() ? 0 : 3) && one.size() == (live.empty() ? 0 : 1));
    for (const auto* drawn : {&some, &any, &one}) {
      for (const std::string& name : *drawn) CHECK(live.contains(name));
    }
  }

  const HeapScope heap_;
  CommandBench bench_;
  Defragmenter defrag_{&bench_.core.keyspace};
  Rng rng_;
  uint64_t names_;
  std::map<std::string, Hash> model_;
};

}  // namespace

TEST(records_match_a_model) {
  const HeapScope heap;
  const size_t used = mem_used();
  int shared_steps = 0;
  for (uint64_t seed = 1; seed <= 90; seed++) {
    Rng rng(seed);
    PackedHash hash = PackedHash::make();
    Fields model;
    for (int step = 0; step < 150; step++) {
      change_packed(rng, seed % 3 != 0 && (seed <= 20 || seed > 50 || step >= 100), seed > 60, &hash, &model);
      check_packed(hash, model);
      const size_t bytes = hash.bytes();
      for (unsigned offer = 0; seed > 20 && offer < SharedNames::kOffers; offer++) hash.share_names();
      CHECK_EQ(hash.bytes(), bytes);
      shared_steps += hash.shares_names() ? 1 : 0;
      check_packed(hash, model);
      if (step % 10 == 0 && !hash.has_deadlines()) check_listpack(hash, model);
    }
    const PackedHash copy = PackedHash::copy_of(hash);
    hash.destroy();
    check_packed(copy, model);
    copy.destroy();
  }
  CHECK(shared_steps > 500);
  CHECK_EQ(mem_used(), used);
}

TEST(commands_match_a_model) {
  std::set<Encoding> encodings;
  for (uint64_t seed = 1; seed <= 12; seed++) {
    Simulation simulation(seed, seed % 3 == 0 ? 400 : seed % 3 == 1 ? 3 : 30);
    for (int step = 0; step < 1500; step++) simulation.step();
    encodings.merge(simulation.encodings);
  }
  CHECK_EQ(encodings.size(), 3U);
}

TEST(a_command_with_many_fields_equals_one_for_each) {
  const HeapScope heap;
  CommandBench b;
  Rng rng(3);
  const std::pair<std::string, std::string> commands[] = {{"HSET", ""},
                                                          {"HMGET", ""},
                                                          {"HDEL", ""},
                                                          {"HPTTL", " FIELDS"},
                                                          {"HPERSIST", " FIELDS"},
                                                          {"HPEXPIRE", " 40 FIELDS"},
                                                          {"HPEXPIRE", " 20 LT FIELDS"},
                                                          {"HPEXPIRE", " 0 XX FIELDS"},
                                                          {"HGETEX", " PXAT 999999999999999 FIELDS"},
                                                          {"HGETEX", " PERSIST FIELDS"},
                                                          {"HGETEX", " PXAT 1 FIELDS"},
                                                          {"HSETEX", " PX 30 FIELDS"},
                                                          {"HSETEX", " KEEPTTL FIELDS"}};
  std::set<Encoding> encodings;
  int shared = 0;
  for (int step = 0; step < 800; step++) {
    // Each pair of hashes begins with the same names, so that they come to be shared.
    const bool first = step % 8 == 0;
    const std::string many = "many" + std::to_string(step / 8), single = "single" + std::to_string(step / 8);
    const auto& command = commands[first ? 0 : rng.below(std::size(commands))];
    const auto run = [&](const std::string& key, size_t count, const std::string& words) {
      return b.run(command.first + " " + key + command.second +
                   (command.second.empty() ? "" : " " + std::to_string(count)) + words);
    };
    const size_t count = first ? 30 : 1 + rng.below(40);
    std::string all, expected = "*" + std::to_string(count);
    for (size_t i = 0, n = 0; i < count; i++) {
      n = first ? i % 25 : rng.below(4) == 0 ? rng.below(40) : n + 1;
      std::string words = (n % 3 == 0 ? " " : " field:") + std::to_string(n);
      if (command.first.starts_with("HSET"))
        words.append(" ").append(1 + rng.below(step % 3 == 0 ? 250 : 9), 'v');
      all += words;
      expected += run(single, 1, words).substr(2);
    }
    const std::string reply = run(many, count, all);
    if (reply[0] != ':') CHECK_EQ(reply, expected);
    b.arena.reset();
    b.core.keyspace.now_ms += static_cast<int64_t>(rng.below(20));
    const Entry *const actual = b.entry(many.c_str()), *const model = b.entry(single.c_str());
    CHECK_EQ(actual == nullptr, model == nullptr);
    if (actual == nullptr || model == nullptr) continue;
    const CollectionView c = actual->collection();
    CHECK(contents(c) == contents(model->collection()));
    CHECK_EQ(hash_earliest_deadline(c), hash_earliest_deadline(model->collection()));
    encodings.insert(c.encoding);
    shared += c.encoding != Encoding::kHashtable && PackedHashView(c.data).shares_names() ? 1 : 0;
  }
  CHECK(encodings.size() == 3 && shared > 20);
}

TEST(equal_deadlines_are_stored_once) {
  CommandBench b;
  const auto hash = [&] { return PackedHashView(b.entry("h")->collection().data); };
  b.run("HSET h a 1 b 2 c 3");
  b.run("HPEXPIRE h 50 FIELDS 3 a b c");
  const size_t bytes = hash().bytes();
  for (const char* refresh : {"HPEXPIRE h 90 FIELDS 3 c a b", "HPEXPIRE h 40 LT FIELDS 3 a b c",
                              "HGETEX h PX 70 FIELDS 3 a b c", "HSETEX h PX 60 FIELDS 3 b 2 a 1 c 3"}) {
    b.run(refresh);
    CHECK(hash().common_count() == 3 && hash().bytes() == bytes);
    CHECK(hash_filed_ms(b.entry("h")->collection()) <= hash().earliest());
  }
  CHECK_EQ(b.run("HPEXPIRE h 10 GT FIELDS 3 a b c"), "*3 :0 :0 :0");
  CHECK_EQ(b.run("HPEXPIRE h 80 GT FIELDS 3 a b a"), "*3 :1 :1 :0");
  CHECK_EQ(b.run("HPTTL h FIELDS 3 a b c"), "*3 :80 :80 :60");
  // A hash whose deadlines differ now and then is not converted each time.
  b.run("HPEXPIRE h 80 FIELDS 3 a b c");
  CHECK_EQ(hash().common_count(), 0U);
  b.run("HSET h a 1 b 2 c 3");
  b.run("HPEXPIRE h 5 FIELDS 3 a b c");
  CHECK_EQ(hash().common_count(), 3U);
  b.core.keyspace.now_ms += 6;
  CHECK_EQ(b.run("HPEXPIRE h 80 FIELDS 3 a b c"), "*3 :-2 :-2 :-2");
}

TEST(outgrowing_the_packed_form_keeps_the_place_in_the_expiry_index) {
  for (const size_t length : {1, 200, 2000}) {
    CommandBench b;
    b.run("HSETEX h PX 10 FIELDS 1 first 7");
    size_t fields = 1;
    for (; b.entry("h")->encoding() == Encoding::kPackedTable; fields++) {
      CHECK(b.encoding("h") == "hashtable" && b.run("HSCAN h 0 COUNT 1").starts_with("*2 $1 0 "));
      b.run("HSET h f" + std::to_string(fields) + " " + std::string(length, 'v'));
    }
    CHECK_EQ(fields, length == 1 ? kPackedTableFields + 1 : length == 200 ? 21 : 2);
    Keyspace& ks = b.core.keyspace;
    ks.now_ms += 11;
    bool looked;
    CHECK_EQ(ks.expire_fields(ks.db(0), 10, &looked), 1U);
    CHECK_EQ(ks.db(0).dated_hashes(), 0U);
    // The hash stays a hash table, so a scan's cursor keeps its meaning.
    CHECK(b.entry("h")->encoding() == Encoding::kHashtable);
  }
}

// A scan may have begun on a hash table that a packed hash has since replaced. So any cursor returns all
// fields and ends the scan.
TEST(a_packed_hash_ends_any_scan) {
  CommandBench b;
  b.run("HSETEX h PX 10 FIELDS 2 a 1 b 2");
  CHECK_EQ(b.run("HSCAN h 12345 COUNT 1 NOVALUES"), "*2 $1 0 *2 $1 a $1 b");
}

// While a long COPY runs in slices, its destination key holds this value.
TEST(the_empty_value_of_the_type_is_a_packed_hash) {
  const HeapScope heap;
  const Collection c = descriptor_of(Type::kHash).make_empty();
  CHECK(c.encoding == Encoding::kPackedListpack && hash_filed_ms(c) == kNoExpiry);
  check_packed(PackedHashView(c.data), {});
  kHashOps.destroy(c);
}

TEST(an_empty_text_may_have_the_address_of_the_hash) {
  PackedHash hash = PackedHash::make();
  const auto empty = [&] { return Slice(static_cast<const char*>(hash.data()), 0); };
  hash.append(empty(), empty(), kNoExpiry);
  hash.set_value(hash.begin(), empty());
  check_packed(hash, {Field{}});
  hash.destroy();
}

TEST_MAIN()
