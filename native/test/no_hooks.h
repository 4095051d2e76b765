// A core that nobody controls: what commands ask of the control plane is not done.
#pragma once

#include "state/core.h"

namespace kvasir {

class NoHooks : public Hooks {
 public:
  void upcall(Call&) override {}
  void log(LogLevel, Slice) override {}
  void close(Client&) override {}
  void emit(const Event&) override {}
};

}  // namespace kvasir
