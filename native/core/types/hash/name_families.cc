#include "types/hash/name_families.h"

#include <algorithm>
#include <bit>
#include <utility>

#include "base/hashing/hash.h"

namespace kvasir {

bool NameFamily::learn(std::span<const Slice> names) {
  std::array<size_t, kMaxNames> places{};
  std::vector<Slice> added;
  uint64_t later = 0;  // the places of the names that follow
  for (size_t i = names.size(); i-- > 0;) {
    // Searches backwards from the name that follows, and so usually makes one pass in all.
    const size_t from = i + 1 < names.size() ? std::min(places[i + 1], count()) : count();
    size_t place = from;
    while (place > 0 && names_[place - 1] != names[i].view()) place--;
    place = place > 0 ? place - 1 : std::ranges::find(names_, names[i].view()) - names_.begin();
    if (place == count()) {
      place += added.size();
      added.push_back(names[i]);
    }
    if (place >= kMaxNames || (precedence_[place] & later) != 0) return false;
    places[i] = place;
    later |= uint64_t{1} << place;
  }
  if (count() > 0 && 2 * added.size() > names.size()) return false;
  Precedence precedence = precedence_;
  uint64_t earlier = 0;
  for (const size_t place : std::span(places).first(names.size())) {
    precedence[place] |= earlier;
    earlier |= uint64_t{1} << place;
  }
  if (added.empty() && std::ranges::is_sorted(std::span(places).first(names.size()))) {
    precedence_ = precedence;
    unchanged_ = std::min(unchanged_ + 1, kSettledAfter);
    return true;
  }
  std::vector<std::string> all = names_;
  for (const Slice name : added) all.emplace_back(name.view());
  return reorder(all, precedence);
}

bool NameFamily::reorder(const std::vector<std::string>& names, const Precedence& precedence) {
  std::array<size_t, kMaxNames> new_place{};
  NameFamily sorted;
  // Takes the first name that may come next, so that rare new names stay at the end, where they cost nothing.
  for (uint64_t placed = 0; sorted.count() < names.size();) {
    size_t next = 0;
    while (next < names.size() && ((placed >> next & 1) != 0 || (precedence[next] & ~placed) != 0)) next++;
    if (next == names.size()) return false;
    placed |= uint64_t{1} << next;
    new_place[next] = sorted.count();
    for (uint64_t rest = precedence[next]; rest != 0; rest &= rest - 1)
      sorted.precedence_[sorted.count()] |= uint64_t{1} << new_place[std::countr_zero(rest)];
    sorted.names_.push_back(names[next]);
    sorted.list_ += names[next];
  }
  *this = std::move(sorted);
  return true;
}

const NameFamily* NameFamilies::learn(std::span<const Slice> names) {
  constexpr size_t kMaxListedNames = 16 * kMaxFamilies;
  // Names that never repeat must not keep later families out.
  if (by_name_.size() > kMaxListedNames)
    std::erase_if(by_name_, [](const auto& listed) { return listed.second.empty(); });
  if (refused_ > kMaxListedNames || by_name_.size() > kMaxListedNames) *this = {};
  const std::array<uint64_t, 2> ends = {hash_bytes(names.back()), hash_bytes(names.front())};
  const auto joined = [&](size_t family) {
    for (const uint64_t name : ends) list_under(name, family);
    return &families_[family];
  };
  bool repeats = false, has_room = false;
  for (const uint64_t name : ends) {
    const auto [listed, is_new] = by_name_.try_emplace(name);
    repeats |= !is_new;
    has_room |= listed->second.size() < kMaxFamiliesPerName;
    for (const size_t family : listed->second) {
      if (families_[family].learn(names)) return joined(family);
    }
  }
  if (!repeats || !has_room) return nullptr;
  if (families_.size() == kMaxFamilies) {
    refused_++;
    return nullptr;
  }
  families_.emplace_back().learn(names);
  return joined(families_.size() - 1);
}

void NameFamilies::list_under(uint64_t name, size_t family) {
  std::vector<size_t>& listed = by_name_[name];
  if (listed.size() < kMaxFamiliesPerName && !std::ranges::contains(listed, family)) listed.push_back(family);
}

}  // namespace kvasir
