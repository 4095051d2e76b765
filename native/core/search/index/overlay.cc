#include "search/index/overlay.h"

namespace kvasir::search {

bool Overlay::update(Slice key, const Entry* e, int64_t now_ms, size_t room, Id id) {
  if (!index_.update(key, e, now_ms, room, id)) return false;
  if (replaces(id)) return true;
  if (id >= replaced_.size()) replaced_.resize(size_t{id} + 1);
  replaced_[id] = true;
  if (const Document* const old = pinned_.find(key)) {
    replaced_documents_++;
    replaced_length_ += old->length;
    for (const Id word : pinned_.distinct_words(old)) replaced_by_word_[word]++;
  }
  return true;
}

void Overlay::withdraw(Slice key, Id id) {
  if (!replaces(id)) return;
  index_.update(key, nullptr, 0, SIZE_MAX);
  replaced_[id] = false;
  if (const Document* const old = pinned_.find(key)) {
    replaced_documents_--;
    replaced_length_ -= old->length;
    for (const Id word : pinned_.distinct_words(old)) {
      if (--replaced_by_word_[word] == 0) replaced_by_word_.erase(word);
    }
  }
}

size_t Overlay::documents() const {
  return pinned_.documents().size() - replaced_documents_ + index_.documents().size();
}

uint64_t Overlay::total_length() const {
  return pinned_.total_length() - replaced_length_ + index_.total_length();
}

size_t Overlay::unchanged_documents(const Term& pinned_word) const {
  const auto replaced = replaced_by_word_.find(pinned_word.id);
  return pinned_word.documents.size() - (replaced == replaced_by_word_.end() ? 0 : replaced->second);
}

size_t Overlay::documents_with(Slice word) const {
  const Term* const old = pinned_.words().find(word);
  const Term* const fresh = index_.words().find(word);
  return (old != nullptr ? unchanged_documents(*old) : 0) + (fresh != nullptr ? fresh->documents.size() : 0);
}

void Overlay::inflections_of(Slice stem, TermList* out) const {
  pinned_.words().inflections_of(stem, out);
  TermList fresh;
  index_.words().inflections_of(stem, &fresh);
  for (const Term* word : fresh) {
    if (pinned_.words().find(word->text()) == nullptr) out->push_back(word);
  }
}

}  // namespace kvasir::search
