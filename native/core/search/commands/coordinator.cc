#include "search/commands/coordinator.h"

#include "search/index/definitions.h"

namespace kvasir::search {

namespace {

// What src/search/cluster-search.ts has answered. The first byte tells the kind.
class ClusterAnswer {
 public:
  // Throws the answer if it is an error.
  explicit ClusterAnswer(const Call& call) {
    Client& client = call.client;
    if (client.task != nullptr) {
      bytes_ = std::make_shared<const std::string>(std::move(client.task->answer));
      client.task.reset();
    } else if (const auto* const kept = client.resumable.find<ClusterAnswer>()) {
      bytes_ = kept->bytes_;
    }
    if (kind() == '-') fail(bytes_->substr(1, bytes_->size() - 3));
  }

  [[nodiscard]] bool exists() const { return bytes_ != nullptr; }
  [[nodiscard]] bool is_ok() const { return kind() == '+'; }
  // How often the definitions have been found out of date. This node's are current now.
  [[nodiscard]] std::string attempts() const { return kind() == 'S' ? bytes_->substr(1) : "0"; }
  // Whether it has the parts of a query on the index as it is now.
  [[nodiscard]] bool has_parts(const LiveIndex& index) const {
    return kind() == 'P' && body().string() == Slice(digest_of(index));
  }
  [[nodiscard]] std::vector<Slice> parts() const {
    RecordReader in = body();
    in.string();
    std::vector<Slice> parts;
    while (!in.done()) parts.push_back(in.string());
    return parts;
  }
  // The command will run again, without its task.
  void keep(const Call& call) const { call.client.resumable.keep(*this); }

 private:
  [[nodiscard]] char kind() const { return exists() ? bytes_->front() : '\0'; }
  [[nodiscard]] RecordReader body() const { return RecordReader(std::string_view(*bytes_).substr(1)); }

  std::shared_ptr<const std::string> bytes_;
};

void require_waiting(const Call& call) {
  if (!may_wait(call))
    fail("ERR In a cluster, '" + call.command.fullname + "' is not allowed inside a transaction or script");
}

// Blocks the client. The command's name in `words` is replaced by the one that rename-command has not
// changed.
void ask_cluster(const Call& call, const char* operation, const ClusterAnswer& previous,
                 std::span<const Slice> words, size_t timeout_ms = 0) {
  const std::string attempts = previous.attempts(), timeout = std::to_string(timeout_ms);
  std::vector<Slice> argv{operation, attempts, timeout, call.command.fullname};
  argv.insert(argv.end(), words.begin() + 1, words.end());
  Call request = with_arguments(call, argv);
  keep_start(call);
  call.core.hooks->upcall(request);
}

// GLIDE converts the replies of these commands, and fails unless they have the shapes of RESP2.
bool needs_resp2_shape(const Call& call) {
  const std::string& name = call.command.fullname;
  return is_glide(call) && (name == "ft.search" || name == "ft.aggregate" || name == "ft.info");
}

class Resp2Scope {
 public:
  explicit Resp2Scope(Reply& reply) : reply_(reply), resp_(reply.resp) { reply.resp = 2; }
  ~Resp2Scope() { reply_.resp = resp_; }
  Resp2Scope(const Resp2Scope&) = delete;
  Resp2Scope& operator=(const Resp2Scope&) = delete;

 private:
  Reply& reply_;
  const decltype(Reply::resp) resp_;
};

QueryBody shaped_for_client(const Call& call, QueryBody body) {
  if (!needs_resp2_shape(call)) return body;
  return [body = std::move(body)](const KeyView& view, Work& work, Reply& reply) {
    const Resp2Scope scope(reply);
    body(view, work, reply);
  };
}

void answer_here(const Call& call, QueryCommandParser parse) {
  LiveIndex& index = open_index(call);
  const std::shared_ptr<const QueryCommand> command = parse(call, index);
  const QueryBody body = shaped_for_client(
      call, [command](const KeyView& view, Work& work, Reply& reply) { command->answer(view, work, reply); });
  if (!command->is_search) return run_without_waiting(call, index, body);
  if (run_query(call, index, command->timeout_ms, body)) index.uses++;
}

}  // namespace

void run_query_command(Call& call, QueryCommandParser parse) {
  if (!is_distributed(call)) return answer_here(call, parse);
  require_waiting(call);
  const ClusterAnswer answer(call);
  LiveIndex* index = nullptr;
  std::shared_ptr<const QueryCommand> command;
  try {
    index = &open_index(call);
    command = parse(call, *index);
  } catch (const Error& error) {
    // This node may lack the index, or one of its fields.
    if (answer.exists() || error.reply.starts_with("NOPERM")) throw;
    return ask_cluster(call, "sync", answer, call.argv.first(1));
  }
  if (command->is_local) return answer_here(call, parse);
  if (!answer.has_parts(*index)) return ask_cluster(call, "query", answer, call.argv, command->timeout_ms);
  const QueryBody body =
      shaped_for_client(call, [command, answer](const KeyView& view, Work& work, Reply& reply) {
        view.release_index({}, work);
        command->merge(answer.parts(), work, reply);
      });
  if (!command->is_search) return run_without_waiting(call, *index, body);
  if (!run_query(call, *index, command->timeout_ms, body)) return answer.keep(call);
  index->uses++;
}

bool has_cluster_definitions(Call& call) {
  if (!is_distributed(call) || !may_wait(call)) return true;
  const ClusterAnswer answer(call);
  if (!answer.exists()) ask_cluster(call, "sync", answer, call.argv.first(1));
  return answer.exists();
}

void change_cluster_definitions(Call& call, std::span<const Slice> words, bool deletes_documents,
                                const std::function<void()>& authorize) {
  require_waiting(call);
  const ClusterAnswer answer(call);
  if (answer.is_ok()) return call.reply().ok();
  authorize();
  ask_cluster(call, deletes_documents ? "delete" : "change", answer, words);
}

}  // namespace kvasir::search
