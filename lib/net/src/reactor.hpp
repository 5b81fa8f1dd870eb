// An Asio context that reports new input on a descriptor without a pending operation. Starting one
// would cost a system call for each request; see docs/decisions/0037-readiness.md.
//
// Threads:   the one that runs the context, or any one before it runs.
// Lifetime:  a reader lives until unwatch(), or until the context has stopped.
// Errors:    watch() throws if the kernel or the allocator refuses.
#pragma once

#include <boost/asio/io_context.hpp>
#include <cstdint>
#include <unordered_map>

namespace kvhost::net {

class Reactor : public boost::asio::io_context {
 public:
  using Registration = uintmax_t;

  class Reader {
   public:
    // Edge-triggered: input that was left unread is not reported again. The call comes from inside
    // Asio's wait, so it may only record the event and post a handler. That handler runs before the
    // next wait.
    virtual void on_readable(bool has_failed) noexcept = 0;

   protected:
    ~Reader() = default;
  };

  Reactor() : io_context(/*concurrency_hint=*/1) {}

  // `assign` must give a descriptor to an I/O object of this context. Input that has arrived
  // already is reported too.
  template <typename Assign>
  Registration watch(Reader& reader, Assign assign) {
    assign();
    return watch_last_assigned(reader);
  }
  // Call it before the descriptor is closed, because Asio then reuses the registration.
  void unwatch(Registration registration) { readers_.erase(registration); }

  // For the hooks.
  void report(Registration registration, bool has_failed) noexcept;

 private:
  Registration watch_last_assigned(Reader& reader);

  std::unordered_map<Registration, Reader*> readers_;
};

}  // namespace kvhost::net
