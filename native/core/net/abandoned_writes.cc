#include "net/abandoned_writes.h"

#include <algorithm>
#include <string>

#include "state/key_access.h"
#include "state/transaction.h"

namespace kvasir {

namespace {

constexpr uint64_t kEveryKey = 0;

void add_written_keys(const Command* command, std::span<const Slice> argv, std::vector<uint64_t>* out) {
  if (command == nullptr || !command->accepts(argv.size())) return;
  const bool script_may_write = command->program != Program::kNone && (command->flags & kCmdReadonly) == 0;
  if ((command->flags & kCmdWrite) == 0 && !script_may_write) return;
  std::vector<KeyAccess> keys;
  find_keys(*command, argv, &keys);
  if (keys.empty()) out->push_back(kEveryKey);
  for (const KeyAccess& key : keys) out->push_back(hash_bytes(argv[static_cast<size_t>(key.at)]));
}

void add_request_keys(const CommandTable& table, const Request& request, std::vector<uint64_t>* out) {
  if (request.argc == 0) return;
  Pending p{request};
  p.look_up(table, nullptr);
  add_written_keys(p.command, p.args(), out);
}

void add_transaction_keys(const Transaction& transaction, std::vector<uint64_t>* out) {
  for (const Transaction::Queued& queued : transaction.queue)
    add_written_keys(queued.command, queued.request.args(), out);
}

void add_unparsed_keys(const CommandTable& table, const Connection& c, std::vector<uint64_t>* out) {
  // The parser holds such a request in pieces.
  if (c.parser.reading_big()) return out->push_back(kEveryKey);
  std::string input = c.parser.has_pending() ? c.parser.pending().str() : std::string();
  size_t consumed = c.buffered_at;
  for (const std::string& piece : c.buffered) input.append(piece, std::exchange(consumed, 0));
  RequestParser parser;
  ArgArena args;
  const char* const end = input.data() + input.size();
  for (const char* at = input.data(); at < end; args.reset()) {
    Request request;
    if (parser.parse(&at, end, {}, &args, &request) != ParseResult::kRequest) {
      // A request that the end of the input has cut off never runs.
      if (!c.read_eof || c.parser.has_pending()) out->push_back(kEveryKey);
      return;
    }
    add_request_keys(table, request, out);
    request.release_buffers();
  }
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
  std::vector<uint64_t> keys;
  if (c->transaction != nullptr) add_transaction_keys(*c->transaction, &keys);
  for (const SavedRequest& request : c->saved) add_request_keys(core_.table, request.view(), &keys);
  if (!c->parser_lent) add_unparsed_keys(core_.table, *c, &keys);
  for (const uint64_t key : keys) {
    if (writes_.emplace(key, order).second) ended.keys.push_back(key);
  }
  return c->turn_requests == 0 && !c->parser_lent;
}

bool AbandonedWrites::is_written_before(uint64_t key, uint64_t order) const {
  const auto first = writes_.lower_bound({key, 0});
  return first != writes_.end() && first->first == key && first->second < order;
}

bool AbandonedWrites::conflicts(const Connection& c, const Pending& p) {
  // A blocked client is served at once, or a later client would take the element that it was waiting for.
  if (p.command == nullptr || c.is_replication_link() || c.resumed != nullptr) return false;
  std::vector<uint64_t> keys;
  if (c.transaction == nullptr) {
    add_written_keys(p.command, p.args(), &keys);
  } else if (p.command->has(Trait::kRunsTransaction)) {
    add_transaction_keys(*c.transaction, &keys);
  }
  if (keys.empty()) return false;
  const uint64_t order = c.end_order == 0 ? UINT64_MAX : c.end_order;
  std::erase_if(unindexed_, [&](uint64_t other) { return other < order && index(other); });
  const auto is_taken = [&](uint64_t key) {
    if (key != kEveryKey) return is_written_before(key, order);
    return std::any_of(ended_.begin(), ended_.lower_bound(order),
                       [](const auto& entry) { return !entry.second.keys.empty(); });
  };
  const bool waits = is_written_before(kEveryKey, order) || std::ranges::any_of(keys, is_taken);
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
  return removed > 0 && std::exchange(has_postponed_, false);
}

}  // namespace kvasir
