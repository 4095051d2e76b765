// An engine with a few commands, for tests of what goes through it.
#pragma once

#include <initializer_list>
#include <memory>
#include <string>
#include <vector>

#include "check.h"
#include "commands/handlers.h"
#include "engine/engine.h"
#include "no_hooks.h"

namespace kvasir::test {

class EngineFixture {
 public:
  EngineFixture() : engine(4, false, &hooks_) {
    HandlerMap handlers = all_handlers();
    const auto add = [&](const char* name, int arity, uint64_t flags, int first_key,
                         std::initializer_list<Trait> traits = {}) {
      auto c = std::make_unique<Command>();
      c->name = c->fullname = name;
      c->handler = handlers.at(name);
      c->arity = arity;
      c->flags = flags;
      c->first_key = c->last_key = first_key;
      c->key_step = first_key;
      for (const Trait trait : traits) c->traits |= static_cast<uint32_t>(trait);
      engine.core.table.add(std::move(c));
    };
    add("set", -3, kCmdWrite | kCmdDenyoom, 1);
    add("get", 2, kCmdReadonly, 1);
    add("select", 2, 0, 0);
    add("ping", -1, 0, 0, {Trait::kChecksHealth, Trait::kServesSubscriber});
    add("multi", 1, 0, 0, {Trait::kSkipsQueue});
    add("exec", 1, 0, 0, {Trait::kRunsTransaction, Trait::kSkipsQueue});
    add("wait", 3, kCmdBlocking, 0);
    add("replconf", -1, 0, 0);
    engine.core.update_clock();
  }

  // A client that may do everything; it leaves with the fixture.
  class Peer : public Client {
   public:
    Peer(Engine* engine, uint64_t id, ReplyArena* arena) : Client(id, arena), engine_(*engine) {
      flags.authenticated = true;
      user = &engine_.core.users.standard();
      engine_.core.clients.emplace(id, this);
    }
    ~Peer() override {
      engine_.forget(*this);
      engine_.core.clients.erase(id);
    }
    // The reply is what is in its output afterwards.
    Executed run(std::initializer_list<const char*> words) {
      const std::vector<Slice> argv(words.begin(), words.end());
      Pending p;
      std::vector<Slice> own(argv);
      p.request.argv = own.data();
      p.request.argc = static_cast<uint32_t>(own.size());
      p.request.wire_bytes = wire_size(own);
      engine_.dispatcher.prepare(&p, nullptr);
      return engine_.dispatcher.execute(*this, p);
    }
    std::string replies() {
      std::string text;
      iovec iov[16];
      for (int n; (n = out.peek(iov, 16)) > 0;) {
        size_t took = 0;
        for (int i = 0; i < n; i++) {
          text.append(static_cast<char*>(iov[i].iov_base), iov[i].iov_len);
          took += iov[i].iov_len;
        }
        out.consume(took);
      }
      return text;
    }

   private:
    static size_t wire_size(const std::vector<Slice>& argv) {
      size_t n = 3 + std::to_string(argv.size()).size();
      for (const Slice& s : argv) n += 5 + std::to_string(s.size).size() + s.size;
      return n;
    }
    Engine& engine_;
  };

  std::unique_ptr<Peer> connect() { return std::make_unique<Peer>(&engine, ++last_id_, &replies_); }

 private:
  NoHooks hooks_;
  ReplyArena replies_;
  uint64_t last_id_ = 0;

 public:
  Engine engine;
};

// The commands that arrived, "SET k v;SET l v;".
inline std::string read_commands(ReplicationLog::Reader& reader) {
  std::string wire;
  iovec iov[4];
  for (int n; (n = reader.peek(iov, 4)) > 0;) {
    size_t took = 0;
    for (int i = 0; i < n; i++) {
      wire.append(static_cast<char*>(iov[i].iov_base), iov[i].iov_len);
      took += iov[i].iov_len;
    }
    reader.consume(took);
  }
  std::string out;
  for (size_t at = 0; at < wire.size();) {
    int argc = std::stoi(wire.substr(at + 1));
    at = wire.find('\n', at) + 1;
    for (; argc > 0; argc--) {
      const size_t size = std::stoul(wire.substr(at + 1));
      at = wire.find('\n', at) + 1;
      out += wire.substr(at, size) + (argc > 1 ? " " : ";");
      at += size + 2;
    }
  }
  return out;
}

}  // namespace kvasir::test
