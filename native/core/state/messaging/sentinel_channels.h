// The channels on which Sentinel's clients learn addresses. They log in there, so in a group only the control
// plane may publish on them (src/group/announcer.ts).
#pragma once

#include <algorithm>
#include <array>
#include <string_view>

namespace kvasir {

inline bool is_sentinel_channel(std::string_view channel) {
  constexpr std::array<std::string_view, 10> kChannels = {
      "+switch-master", "+redirect-to-master", "+slave", "+sentinel", "+reboot", "+sdown", "-sdown", "+odown",
      "-odown",         "+new-epoch"};
  return std::ranges::find(kChannels, channel) != kChannels.end();
}

}  // namespace kvasir
