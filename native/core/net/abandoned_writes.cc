#include "net/abandoned_writes.h"

#include <algorithm>
#include <iterator>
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
constexpr uint64_t kStallCheckUs = 50'000;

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
  const User* user = c.transaction == nullptr ? c.user : nullptr;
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
  if (!for_each_unparsed(c, add) && !c.read_eof) keys.push_back(kEveryKey);
  return keys;
}

// In a cluster, a command that changes an index waits for requests that its node sends, also to itself
// (src/search/links.ts): the change, and ASKING with a deletion for each document of FT.DROPINDEX DD.
bool is_part_of_index_change(const Connection& c, const Command& command) {
  return command.fullname == "ft._shardwrite" || (c.user == nullptr && c.flags.asking);
}

}  // namespace

void AbandonedWrites::add(Connection& c) {
  if (c.is_replication_link() || c.needs_authentication(core_.settings.auth_required)) return;
  if (c.end_order == 0) c.end_order = ++last_order_;
  ended_.try_emplace(c.end_order, Ended{c.handle, {}, {}});
  unindexed_.insert(c.end_order);
}

bool AbandonedWrites::index(uint64_t order) {
  Ended& ended = ended_.at(order);
  const Connection* const c = ended.connection.get();
  if (c == nullptr) return true;
  if (c->turn_requests > 0 || c->parser_lent) return false;
  for (const uint64_t key : std::exchange(ended.keys, {})) writes_.erase({key, order});
  for (const uint64_t key : keys_left_by(core_, *c)) {
    if (key == kEveryKey && ended.overtaken) continue;
    if (writes_.emplace(key, order).second) ended.keys.push_back(key);
  }
  return true;
}

uint64_t AbandonedWrites::last_writer_of(uint64_t key, uint64_t order) const {
  const auto after = writes_.lower_bound({key, order});
  return after != writes_.begin() && std::prev(after)->first == key ? std::prev(after)->second : 0;
}

uint64_t AbandonedWrites::last_writer(uint64_t order) const {
  const auto found = std::find_if(std::make_reverse_iterator(ended_.lower_bound(order)), ended_.rend(),
                                  [](const auto& entry) { return !entry.second.keys.empty(); });
  return found == ended_.rend() ? 0 : found->first;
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
  if (overtaken_ > 0) return true;
  if (std::exchange(ended.stalled_at_command, c->commands) != c->commands || ended.stalled_since_us == 0)
    ended.stalled_since_us = core_.mono_us;
  return core_.mono_us - ended.stalled_since_us >= kMaxStallUs;
}

void AbandonedWrites::overtake_stalled(uint64_t order) {
  while (last_writer_of(kEveryKey, order) != 0) {
    Ended& ended = ended_.at(writes_.begin()->second);
    if (!has_stalled(ended)) {
      awaits_stall_ = true;
      return;
    }
    ended.overtaken = true;
    overtaken_++;
    release_waiters(ended);
    std::erase(ended.keys, kEveryKey);
    writes_.erase(writes_.begin());
  }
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
  if (keys.empty() || is_part_of_index_change(c, *p.command)) return false;
  const uint64_t order = c.end_order == 0 ? UINT64_MAX : c.end_order;
  for (auto other = unindexed_.begin(); other != unindexed_.end() && *other < order;
       other = unindexed_.erase(other)) {
    if (index(*other)) continue;
    // No write passes requests whose keys are unknown. It tries again in the next turn.
    released_.push_back(c.handle);
    return true;
  }
  // Nobody waits for the write of an ended connection, so that is no reason to refuse another.
  if (c.end_order == 0) overtake_stalled(order);
  uint64_t last = last_writer_of(kEveryKey, order);
  for (const uint64_t key : keys)
    last = std::max(last, key == kEveryKey ? last_writer(order) : last_writer_of(key, order));
  if (last != 0) ended_.at(last).waiters.push_back(c.handle);
  return last != 0;
}

void AbandonedWrites::release_waiters(Ended& ended) {
  released_.insert(released_.end(), ended.waiters.begin(), ended.waiters.end());
  ended.waiters.clear();
}

void AbandonedWrites::forget(uint64_t order) {
  auto entry = ended_.extract(order);
  if (entry.empty()) return;
  Ended& ended = entry.mapped();
  for (const uint64_t key : ended.keys) writes_.erase({key, order});
  unindexed_.erase(order);
  if (ended.overtaken) overtaken_--;
  release_waiters(ended);
}

// Finds what no event reports: a stall, and a connection that only waits for its replies to be read.
void AbandonedWrites::sweep() {
  sweep_at_us_ = core_.mono_us + kStallCheckUs;
  const bool retries_all = std::exchange(awaits_stall_, false);
  for (auto next = ended_.begin(); next != ended_.end();) {
    auto& [order, ended] = *next++;
    const Connection* const c = ended.connection.get();
    if (c == nullptr || c->flags.close_after_reply) {
      forget(order);
    } else if (retries_all) {
      release_waiters(ended);
    }
  }
}

std::vector<ConnectionHandle> AbandonedWrites::take_released() {
  if (core_.mono_us >= sweep_at_us_) sweep();
  // In the next turn, more of their requests may be in the queue.
  if (!released_.empty()) std::erase_if(unindexed_, [this](uint64_t order) { return index(order); });
  return std::exchange(released_, {});
}

}  // namespace kvasir
