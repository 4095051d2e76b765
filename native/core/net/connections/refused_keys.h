// The keys of the requests that a half-closed client was refused (net/turn/read_ahead.h). Its later writes
// must leave them alone: a DEL behind a refused LMOVE would delete the element that should have moved.
#pragma once

#include "net/connections/request_keys.h"

namespace kvasir {

class RefusedKeys : public RequestKeys {
 public:
  // From now on every request is refused, whatever its keys.
  void refuse_all() { refuses_all_ = true; }
  [[nodiscard]] bool refuses_all() const { return refuses_all_; }

 private:
  bool refuses_all_ = false;
};

}  // namespace kvasir
