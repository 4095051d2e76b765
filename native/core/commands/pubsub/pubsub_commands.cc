// SUBSCRIBE, PSUBSCRIBE, SSUBSCRIBE, their UNSUBSCRIBE counterparts, PUBLISH, SPUBLISH and PUBSUB.
#include "base/strings/glob.h"
#include "commands/handlers.h"
#include "state/core.h"
#include "state/events.h"
#include "state/messaging/sentinel_channels.h"

namespace kvasir {

namespace {

struct Words {
  Slice subscribe, unsubscribe;
};
const Words& words(TopicKind kind) {
  static const Words kWords[] = {{{"subscribe", 9}, {"unsubscribe", 11}},
                                 {{"psubscribe", 10}, {"punsubscribe", 12}},
                                 {{"ssubscribe", 10}, {"sunsubscribe", 12}}};
  return kWords[static_cast<size_t>(kind)];
}

// Confirmations are pushes: CLIENT REPLY OFF does not silence them.
class UnmuteScope {
 public:
  explicit UnmuteScope(Reply& reply) : reply_(reply), was_(reply.muted) { reply.muted = false; }
  ~UnmuteScope() { reply_.muted = was_; }
  UnmuteScope(const UnmuteScope&) = delete;
  UnmuteScope& operator=(const UnmuteScope&) = delete;

 private:
  Reply& reply_;
  bool was_;
};

void confirm(const Call& call, TopicKind kind, Slice word, const Slice* name) {
  Reply& reply = call.reply();
  const auto& subscriptions = call.client.subscriptions;
  reply.push(3);
  reply.bulk(word);
  if (name == nullptr) {
    reply.null();
  } else {
    reply.bulk(*name);
  }
  reply.integer(subscriptions == nullptr ? 0 : static_cast<int64_t>(subscriptions->counted_with(kind)));
}

template <TopicKind kKind>
void subscribe_command(Call& call) {
  // SUBSCRIBE and PSUBSCRIBE are allowed in transactions, for backward compatibility.
  if (kKind == TopicKind::kShardChannel && call.client.flags.no_blocking) {
    call.reply().error("ERR SSUBSCRIBE isn't allowed for a DENY BLOCKING client");
    return;
  }
  const UnmuteScope unmuted(call.reply());
  for (int i = 1; i < call.argc(); i++) {
    const Slice name = call.arg(i);
    call.core.pubsub.subscribe(&call.client, kKind, name);
    confirm(call, kKind, words(kKind).subscribe, &name);
  }
  call.client.flags.pubsub = true;
}

template <TopicKind kKind>
void unsubscribe_command(Call& call) {
  Client& c = call.client;
  const UnmuteScope unmuted(call.reply());
  const Slice word = words(kKind).unsubscribe;
  std::vector<std::string> all;
  if (call.argc() == 1 && c.subscriptions != nullptr) {
    for (const auto& [topic, at] : c.subscriptions->of(kKind)) all.push_back(topic->name);
  }
  const auto leave = [&](Slice name) {
    call.core.pubsub.unsubscribe(&c, kKind, name);
    confirm(call, kKind, word, &name);
  };
  for (const std::string& name : all) leave(name);
  for (int i = 1; i < call.argc(); i++) leave(call.arg(i));
  if (call.argc() == 1 && all.empty()) confirm(call, kKind, word, nullptr);
  if (c.subscriptions == nullptr || c.subscriptions->total() == 0) c.flags.pubsub = false;
}

void publish_to_cluster(const Call& call, bool sharded) {
  call.core.hooks->emit(PublishEvent{call.arg(1), call.arg(2), sharded});
}

template <bool kSharded>
void publish_command(Call& call) {
  // All subscribers of a whole database are on its owner.
  const bool crosses_bus = call.ks().clustered() && !call.ks().whole.contains(call.client.db);
  // The message reaches the cluster bus as a JavaScript string, whose limit is just below 512 MB.
  if (crosses_bus && call.arg(1).size + call.arg(2).size > (511 << 20)) {
    return call.reply().error("ERR channel and message must not exceed 511 MB together in cluster mode");
  }
  const bool in_group = call.core.cluster.state().myself != ClusterMap::kNobody && !call.ks().clustered();
  if (!kSharded && in_group && is_sentinel_channel({call.arg(1).data, call.arg(1).size})) {
    if (call.is_replay()) return call.reply().integer(0);
    return call.reply().error("ERR Only the group itself publishes on the channels of Sentinel");
  }
  StrBuf* const buf = call.bufs == nullptr ? nullptr : call.bufs[2];
  const size_t receivers = call.core.pubsub.publish(call.client.db, call.arg(1), call.arg(2), buf, kSharded);
  if (kSharded && call.core.slot_stats.on()) {
    std::string frame;
    Pushes::encode_bulks(&frame, 2, 3, {{"smessage", 8}, call.arg(1), call.arg(2)});
    call.core.slot_stats.add(call.core.slot_stats.slot, {.bytes_out = receivers * frame.size()});
  }
  // In cluster mode the bus delivers the message to the other nodes, including our replicas.
  if (crosses_bus) {
    publish_to_cluster(call, kSharded);
  } else if (!call.ks().clustered() && call.propagating()) {
    call.propagation().force_to_replicas();
  }
  call.reply().integer(static_cast<int64_t>(receivers));
}

template <TopicKind kKind>
void channels_command(Call& call) {
  if (call.argc() > 3) {
    call.reply().errorf("ERR unknown subcommand or wrong number of arguments for '%.128s'. Try PUBSUB HELP.",
                        call.arg(1).str().c_str());
    return;
  }
  Reply& reply = call.reply();
  const Output::Mark mark = reply.begin_aggregate();
  int64_t n = 0;
  call.core.pubsub.each_name(call.client.db, kKind, [&](Slice name) {
    if (call.argc() == 3 && !glob_match(call.arg(2), name)) return;
    reply.bulk(name);
    n++;
  });
  reply.end_array(mark, n);
}

template <TopicKind kKind>
void numsub_command(Call& call) {
  Reply& reply = call.reply();
  reply.array((call.argc() - 2) * 2);
  for (int i = 2; i < call.argc(); i++) {
    reply.bulk(call.arg(i));
    reply.integer(static_cast<int64_t>(call.core.pubsub.subscribers(call.client.db, kKind, call.arg(i))));
  }
}

void numpat_command(Call& call) {
  call.reply().integer(static_cast<int64_t>(call.core.pubsub.topics(call.client.db, TopicKind::kPattern)));
}

}  // namespace

void register_pubsub_commands(HandlerMap& map) {
  map["subscribe"] = subscribe_command<TopicKind::kChannel>;
  map["unsubscribe"] = unsubscribe_command<TopicKind::kChannel>;
  map["psubscribe"] = subscribe_command<TopicKind::kPattern>;
  map["punsubscribe"] = unsubscribe_command<TopicKind::kPattern>;
  map["ssubscribe"] = subscribe_command<TopicKind::kShardChannel>;
  map["sunsubscribe"] = unsubscribe_command<TopicKind::kShardChannel>;
  map["publish"] = publish_command<false>;
  map["spublish"] = publish_command<true>;
  map["pubsub|channels"] = channels_command<TopicKind::kChannel>;
  map["pubsub|shardchannels"] = channels_command<TopicKind::kShardChannel>;
  map["pubsub|numsub"] = numsub_command<TopicKind::kChannel>;
  map["pubsub|shardnumsub"] = numsub_command<TopicKind::kShardChannel>;
  map["pubsub|numpat"] = numpat_command;
}

}  // namespace kvasir
