#include "net/abandoned_writes.h"

#include <algorithm>
#include <string>

#include "state/acl.h"
#include "state/key_access.h"
#include "state/transaction.h"

namespace kvasir {

namespace {

constexpr uint64_t kEveryKey = 0;
// Stands for function libraries, indexes and whatever else is written without a key.
constexpr uint64_t kNoKey = 1;
// How long a connection that runs no command may hold up every writer.
constexpr uint64_t kMaxStallUs = 250'000;

void add_written_keys(const Command* command, std::span<const Slice> argv, std::vector<uint64_t>* out) {
  if (command == nullptr || !command->accepts(argv.size())) return;
  const bool script_may_write = command->program != Program::kNone && (command->flags & kCmdReadonly) == 0;
  if ((command->flags & kCmdWrite) == 0 && !script_may_write) return;
  std::vector<KeyAccess> keys;
  find_keys(*command, argv, &keys);
  if (keys.empty())
    out->push_back(script_may_write || command->has(Trait::kWritesUnnamedKeys) ? kEveryKey : kNoKey);
  for (const KeyAccess& key : keys) out->push_back(hash_bytes(argv[static_cast<size_t>(key.at)]));
}

void add_transaction_keys(const Transaction& transaction, std::vector<uint64_t>* out) {
  for (const Transaction::Queued& queued : transaction.queue)
    add_written_keys(queued.command, queued.request.args(), out);
}

// The keys that the request would write now. Inside MULTI, only EXEC writes.
std::vector<uint64_t> keys_written_by(const Connection& c, const Pending& p) {
  std::vector<uint64_t> keys;
  if (c.transaction == nullptr) {
    add_written_keys(p.command, p.args(), &keys);
  } else if (p.command != nullptr && p.command->has(Trait::kRunsTransaction)) {
    add_transaction_keys(*c.transaction, &keys);
  }
  return keys;
}

// Calls visit(const Request&) for the input that has been read but not parsed. Returns false if that ends
// inside a request.
template <class F>
bool for_each_unparsed(const Connection& c, const F& visit) {
  std::string input = c.parser.copy_held();
  size_t consumed = c.buffered_at;
  for (const std::string& piece : c.buffered) input.append(piece, std::exchange(consumed, 0));
  RequestParser parser;
  ArgArena args;
  // Unlike parse(), parse_pending() takes any number of arguments.
  parser.keep(input.data(), input.size());
  const RequestParser::Limits limits{.max_bulk = static_cast<int64_t>(input.size())};
  for (; parser.pending_size() > 0; args.reset()) {
    Request request;
    if (parser.parse_pending(limits, &args, &request) != ParseResult::kRequest) return false;
    visit(request);
    request.release_buffers();
  }
  return true;
}

std::vector<uint64_t> keys_left_by(const Core& core, const Connection& c) {
  std::vector<uint64_t> keys;
  if (c.transaction != nullptr) add_transaction_keys(*c.transaction, &keys);
  // A write that the user may not run holds up nobody. Null once the user or database is uncertain.
  const User* user = c.transaction == nullptr && c.turn_requests == 0 ? c.user : nullptr;
  const auto add = [&](const Request& request) {
    if (request.argc == 0) return;
    Pending p{request};
    p.look_up(core.table, nullptr);
    if (p.command == nullptr || !p.command->accepts(request.argc)) return;
    if ((p.command->flags & kCmdNoAuth) != 0 || p.command->db_args == DbArgs::kSelect) user = nullptr;
    if (check_acl(core, user, *p.command, p.args(), c.db).allowed())
      add_written_keys(p.command, p.args(), &keys);
  };
  for (const SavedRequest& request : c.saved) add(request.view());
  // A request that the end of the input has cut off never runs.
  if (!c.parser_lent && !for_each_unparsed(c, add) && !c.read_eof) keys.push_back(kEveryKey);
  return keys;
}

}  // namespace

void AbandonedWrites::add(Connection& c) {
  if (c.is_replication_link() || c.needs_authentication(core_.settings.auth_required)) return;
  if (c.end_order == 0) c.end_order = ++last_order_;
  ended_.try_emplace(c.end_order, Ended{c.handle, {}});
  unindexed_.insert(c.end_order);
}

bool AbandonedWrites::index(uint64_t order) {
  Ended& ended = ended_.at(order);
  const Connection* const c = ended.connection.get();
  if (c == nullptr) return true;
  const bool is_complete = c->turn_requests == 0 && !c->parser_lent;
  if (is_complete) {
    for (const uint64_t key : std::exchange(ended.keys, {})) writes_.erase({key, order});
  }
  for (const uint64_t key : keys_left_by(core_, *c)) {
    if (key == kEveryKey && ended.overtaken) continue;
    if (writes_.emplace(key, order).second) ended.keys.push_back(key);
  }
  return is_complete;
}

bool AbandonedWrites::is_written_before(uint64_t key, uint64_t order) const {
  const auto first = writes_.lower_bound({key, 0});
  return first != writes_.end() && first->first == key && first->second < order;
}

bool AbandonedWrites::has_stalled(Ended& ended) const {
  const Connection* const c = ended.connection.get();
  // Unread input may write any key.
  if (c == nullptr || !c->half_closed || !c->read_eof) return false;
  // A pause holds up the other writers anyway.
  if (core_.pauses.scope() != PauseScope::kNone) {
    ended.stalled_since_us = 0;
    return false;
  }
  // A client that keeps retrying must not stop the writers anew with each connection.
  if (std::ranges::any_of(ended_, [](const auto& entry) { return entry.second.overtaken; })) return true;
  if (std::exchange(ended.stalled_at_command, c->commands) != c->commands || ended.stalled_since_us == 0)
    ended.stalled_since_us = core_.mono_us;
  return core_.mono_us - ended.stalled_since_us >= kMaxStallUs;
}

bool AbandonedWrites::waits_for_every_key(uint64_t order) {
  while (is_written_before(kEveryKey, order)) {
    Ended& ended = ended_.at(writes_.begin()->second);
    if (!has_stalled(ended)) {
      retry_at_us_ = std::min<uint64_t>(retry_at_us_, core_.mono_us + kMaxStallUs);
      return true;
    }
    ended.overtaken = true;
    std::erase(ended.keys, kEveryKey);
    writes_.erase(writes_.begin());
  }
  return false;
}

bool AbandonedWrites::is_overtaken(const Connection& c, const Pending& p) const {
  const auto found = ended_.find(c.end_order);
  return found != ended_.end() && found->second.overtaken &&
         std::ranges::count(keys_written_by(c, p), kEveryKey) > 0;
}

bool AbandonedWrites::conflicts(const Connection& c, const Pending& p) {
  // A blocked client is served at once, or a later client would take the element that it was waiting for.
  if (p.command == nullptr || c.is_replication_link() || c.resumed != nullptr) return false;
  const std::vector<uint64_t> keys = keys_written_by(c, p);
  if (keys.empty()) return false;
  const uint64_t order = c.end_order == 0 ? UINT64_MAX : c.end_order;
  std::erase_if(unindexed_, [&](uint64_t other) { return other < order && index(other); });
  const auto is_taken = [&](uint64_t key) {
    if (key != kEveryKey) return is_written_before(key, order);
    return std::any_of(ended_.begin(), ended_.lower_bound(order),
                       [](const auto& entry) { return !entry.second.keys.empty(); });
  };
  const bool waits = waits_for_every_key(order) || std::ranges::any_of(keys, is_taken);
  has_postponed_ |= waits;
  return waits;
}

bool AbandonedWrites::remove_finished() {
  const size_t removed = std::erase_if(ended_, [&](const auto& entry) {
    const Connection* const c = entry.second.connection.get();
    if (c != nullptr && !c->flags.close_after_reply) return false;
    for (const uint64_t key : entry.second.keys) writes_.erase({key, entry.first});
    unindexed_.erase(entry.first);
    return true;
  });
  if (removed == 0 && core_.mono_us < retry_at_us_) return false;
  retry_at_us_ = UINT64_MAX;
  return std::exchange(has_postponed_, false);
}

}  // namespace kvasir
