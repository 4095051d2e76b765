// CF.EXISTS, CF.MEXISTS, CF.COUNT, CF.INFO, CF.DEBUG and CF.SCANDUMP.
#include <cinttypes>
#include <cstdio>

#include "datatypes/sketch/sketch_command.h"

namespace kvasir::sketch {

namespace {

// As in Redis, a key of another type counts as missing.
const CuckooFilter* find_filter(const Call& call) {
  const Entry* entry = call.ks().lookup_read(call.db(), call.key(1));
  return entry != nullptr && entry->type() == CuckooFilter::kType ? &as<CuckooFilter>(entry->collection())
                                                                  : nullptr;
}

template <bool kAsArray>
void cf_exists_command(Call& call) {
  const CuckooFilter* filter = find_filter(call);
  if (kAsArray) call.reply().array(call.argc() - 2);
  for (const Slice item : call.argv.subspan(2))
    call.reply().boolean(filter != nullptr && filter->contains(CuckooFilter::Probe::of(item)));
}

void cf_count_command(Call& call) {
  const CuckooFilter* filter = find_filter(call);
  call.reply().integer(
      filter == nullptr ? 0 : static_cast<int64_t>(filter->count(CuckooFilter::Probe::of(call.arg(2)))));
}

void cf_info_command(Call& call) {
  const auto* filter = read_key<CuckooFilter>(call);
  if (filter == nullptr) return;
  const CuckooFilter::Header& header = filter->header();
  reply_properties(call, {{"Size", filter->bytes()},
                          {"Number of buckets", header.buckets},
                          {"Number of filters", header.tables},
                          {"Number of items inserted", header.items},
                          {"Number of items deleted", header.deletions},
                          {"Bucket size", header.bucket_size},
                          {"Expansion rate", header.expansion},
                          {"Max iterations", header.max_iterations}});
}

void cf_debug_command(Call& call) {
  const auto* filter = read_key<CuckooFilter>(call);
  if (filter == nullptr) return;
  const CuckooFilter::Header& h = filter->header();
  char line[256];
  snprintf(line, sizeof line,
           "bktsize:%d buckets:%" PRIu64 " items:%" PRIu64 " deletes:%" PRIu64 " filters:%" PRIu64
           " max_iterations:%d expansion:%d",
           h.bucket_size, h.buckets, h.items, h.deletions, h.tables, h.max_iterations, h.expansion);
  call.reply().bulk(Slice(line));
}

void cf_scandump_command(Call& call) {
  Reply& reply = call.reply();
  int64_t cursor = 0;
  if (!parse_i64(call.arg(2), &cursor) || cursor < 0) return reply.error("Invalid position");
  const auto* filter = read_key<CuckooFilter>(call);
  if (filter == nullptr) return;
  const Slice piece =
      cursor == 0 ? filter->header().encoded() : filter->chunk_at(static_cast<uint64_t>(cursor) - 1);
  reply.array(2);
  if (piece.empty() || filter->header().items == 0) {
    reply.integer(0);
    return reply.null();
  }
  reply.integer(cursor == 0 ? 1 : cursor + static_cast<int64_t>(piece.size));
  reply.bulk(piece);
}

}  // namespace

void register_cuckoo_read_commands(HandlerMap& map) {
  map["cf.exists"] = cf_exists_command<false>;
  map["cf.mexists"] = cf_exists_command<true>;
  map["cf.count"] = cf_count_command;
  map["cf.info"] = cf_info_command;
  map["cf.debug"] = cf_debug_command;
  map["cf.scandump"] = cf_scandump_command;
}

}  // namespace kvasir::sketch
