#include "net/turn/fsync_group.h"

namespace kvasir {

void FsyncGroup::read_late_clients(RequestReader& reader) {
  std::erase_if(members_, [](const ConnectionHandle handle) {
    const Connection* const c = handle.get();
    return c == nullptr || c->touched || c->channel != nullptr || c->suspended || c->is_replication_link();
  });
  sockets_.clear();
  for (const ConnectionHandle handle : members_) sockets_.push_back({handle.get()->socket.fd(), POLLIN, 0});
  if (sockets_.empty() || ::poll(sockets_.data(), sockets_.size(), 0) <= 0) return;
  for (size_t i = 0; i < sockets_.size(); i++) {
    Connection* const c = members_[i].get();
    if (c != nullptr && sockets_[i].revents == POLLIN) reader.on_readable(*c, false);
  }
}

}  // namespace kvasir
