#include "reactor.hpp"

#include <utility>

#include "kvhost/assert.hpp"
#include "reactor_hooks.hpp"

#ifndef BOOST_ASIO_HAS_EPOLL
#error "the network service needs Asio's epoll reactor"
#endif

namespace kvhost::net {
namespace {

thread_local Reactor::Registration last_registration = 0;

}  // namespace

void note_registration(boost::asio::execution_context& /*context*/, uintmax_t /*descriptor*/,
                       uintmax_t registration) noexcept {
  last_registration = registration;
}

// This library has its own copy of Asio, in which every context is a Reactor.
void note_events(boost::asio::execution_context& context, uintmax_t registration,
                 unsigned events) noexcept {
  if (events != 0) static_cast<Reactor&>(context).report(registration, (events & kErrorEvent) != 0);
}

Reactor::Registration Reactor::watch_last_assigned(Reader& reader) {
  const Registration registration = std::exchange(last_registration, 0);
  KVHOST_ASSERT(registration != 0, "Asio has not reported the registration of a descriptor");
  const bool is_new = readers_.emplace(registration, &reader).second;
  KVHOST_ASSERT(is_new, "a descriptor was closed while it was being watched");
  return registration;
}

void Reactor::report(Registration registration, bool has_failed) noexcept {
  const auto found = readers_.find(registration);
  if (found != readers_.end()) found->second->on_readable(has_failed);
}

}  // namespace kvhost::net
