// The keys for which one shard answers a query of a cluster.
//
// An index has every key that its node stores, also those of slots that are being imported or deleted. So a
// handover changes no index, and each query leaves out what is not in its scope. A whole database has no
// such queries.
#pragma once

#include <bitset>
#include <string>

#include "base/hashing/crc16.h"
#include "persist/rdb/search_record.h"
#include "search/index/index.h"
#include "search/work.h"

namespace kvasir::search {

struct Scope {
  std::bitset<kSlotCount> slots;
  // Strings of persist/rdb/search_record.h: keys of those slots that another shard has answered for.
  std::string excluded_keys;
};

class ScopeFilter {
 public:
  // All arguments must outlive this object.
  ScopeFilter(const Scope& scope, const Index& index, Work& work)
      : scope_(scope), index_(index), work_(work) {
    for (RecordReader keys(scope.excluded_keys); !keys.done();) {
      work.spend(Work::kLookupSteps);
      const Document* const document = index.find(keys.string());
      if (document == nullptr) continue;
      excluded_.resize(index.documents().end());
      excluded_[document->id] = true;
    }
  }

  [[nodiscard]] bool contains(Id id) const {
    const Slice key = index_.document(id).key();
    work_.spend(Work::kLookupSteps + key.size / Work::kBytesPerStep);
    return scope_.slots[hash_slot(key)] && (excluded_.empty() || !excluded_[id]);
  }

 private:
  const Scope& scope_;
  const Index& index_;
  Work& work_;
  Vector<bool> excluded_;  // by document; empty if there is none
};

}  // namespace kvasir::search
