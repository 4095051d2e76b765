// Runs command handlers on a Core of their own, without engine and sockets, and shows what they hand to the
// replication log and which events they raise.
#pragma once

#include <algorithm>
#include <memory>
#include <string>
#include <vector>

#include "base/strings/strbuf.h"
#include "commands/handlers.h"
#include "no_hooks.h"
#include "state/core.h"

namespace kvasir {

class RecordedSignals final : public Signals {
 public:
  void notify(uint32_t, const char* event, Slice key, int) override {
    events += std::string(event) + ":" + key.str() + " ";
  }
  void propagate_delete(Database&, Slice key, bool lazy) override {
    events += (lazy ? "<unlink " : "<del ") + key.str() + "> ";
  }
  void propagate_field_delete(Database& db, Slice key, std::span<const Slice> fields, bool key_gone,
                              bool lazy) override {
    events += "<hdel " + key.str();
    for (const Slice& f : fields) events += " " + f.str();
    events += "> ";
    if (key_gone) propagate_delete(db, key, lazy);
  }
  std::string events, modified;
};

// Appends the names of changed keys to a string.
class ChangeRecorder final : private KeyObserver {
 public:
  ChangeRecorder(Keyspace* ks, std::string* out) : KeyObserver(&ks->observers, kObserveChanges), out_(*out) {
    set_observing(true);
  }

 private:
  void on_changed(const Database&, Slice key, uint64_t, bool) override { out_ += key.str() + " "; }
  std::string& out_;
};

inline constexpr int64_t kNow = 1'700'000'000'000;

class CommandBench {
 public:
  CommandBench()
      : core(2, false, &signals, &hooks, &propagation_stream), client(std::make_unique<Client>(1, &arena)) {
    core.keyspace.now_ms = kNow;
    core.keyspace.interest_notify = ~0U;
    core.settings.slice_threshold = 0;  // there is no executor
  }

  // Runs a command (words between blanks; '' is the empty word) and returns its reply, line ends as blanks.
  std::string run(const std::string& line) {
    std::vector<std::string> words;
    for (size_t i = 0; i < line.size();) {
      const size_t end = std::min(line.find(' ', i), line.size());
      words.push_back(line.substr(i, end - i));
      if (words.back() == "''") words.back().clear();
      i = end + 1;
    }
    std::vector<StrBuf*> bufs(words.size(), nullptr);
    return run(words, bufs);
  }
  std::string run(const std::vector<std::string>& words, const std::vector<StrBuf*>& bufs) {
    std::vector<Slice> argv(words.begin(), words.end());
    for (size_t i = 0; i < bufs.size(); i++) {
      if (bufs[i] != nullptr) argv[i] = bufs[i]->slice();
    }
    std::string name = words[0];
    if (words.size() > 1 && handlers.count(lower(name)) == 0) name += "|" + words[1];
    name = lower(name);
    command.name = command.fullname = name;
    command.first_key = name == "msetex" ? 2 : 1;
    signals.events.clear();
    signals.modified.clear();
    const uint64_t dirty = core.keyspace.dirty();
    auto own = bufs;
    const AccessContext access = core.keyspace.access();
    {
      Execution execution(&core, client.get(), core.is_loading() ? Origin::kFile : origin_of(*client), false);
      Call call{core, execution, *client, command, argv, own.data(), {}, 0, propagating};
      execution.call = &call;
      handlers.at(name)(call);
      propagation = std::move(call.effects);
    }
    core.keyspace.access() = access;
    changes = core.keyspace.dirty() - dirty;
    stream = stream_of(words);
    return take_reply();
  }
  std::string take_reply() {
    std::string out;
    iovec iov[16];
    while (!client->out.empty()) {
      const int n = client->out.peek(iov, 16);
      size_t sum = 0;
      for (int i = 0; i < n; i++) {
        out.append(static_cast<const char*>(iov[i].iov_base), iov[i].iov_len);
        sum += iov[i].iov_len;
      }
      client->out.consume(sum);
    }
    std::string shown;
    for (size_t i = 0; i < out.size(); i++) {
      if (out[i] == '\r') continue;
      shown += out[i] == '\n' ? ' ' : out[i];
    }
    if (!shown.empty()) shown.pop_back();
    return shown;
  }
  const Entry* entry(const char* key) { return core.keyspace.db(0).find(core.keyspace.ref(0, key)); }
  std::string encoding(const char* key) { return encoding_name(entry(key)->encoding()); }

  RecordedSignals signals;
  NoHooks hooks;
  ReplicationLog propagation_stream;
  Core core;
  ChangeRecorder recorder{&core.keyspace, &signals.modified};
  ReplyArena arena;
  std::unique_ptr<Client> client;
  HandlerMap handlers = all_handlers();
  Command command;
  bool propagating = true;
  Propagation propagation;  // of the last command
  std::string stream;       // what replicas get for the last command, apart from what was due; empty: nothing
  uint64_t changes = 0;     // how much the last command added to `dirty`

 private:
  static std::string lower(std::string s) {
    for (char& c : s) c = ascii_lower(c);
    return s;
  }
  // Commands are set apart by "|".
  std::string stream_of(const std::vector<std::string>& words) const {
    std::string out;
    const auto append = [&out](Slice word, bool first) {
      if (!out.empty()) out += first ? "|" : " ";
      out += word.str();
    };
    const Propagation& p = propagation;
    if (changes > 0 && !p.rewritten() && !p.suppressed()) {
      for (const std::string& w : words) append(w, false);
    }
    const auto append_all = [&](std::span<const Slice> argv) {
      for (const Slice& word : argv) append(word, &word == argv.data());
    };
    if (p.rewritten()) append_all(p.replacement());
    for (const Propagation::Item& item : p.items()) append_all(item.argv());
    return out;
  }
};

}  // namespace kvasir
