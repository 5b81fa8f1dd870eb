#include "net/loop.hpp"

#include <algorithm>
#include <utility>

namespace kvhost::resp {

namespace {

constexpr uint64_t kLookNs = 1'000'000'000;

}  // namespace

Loop::Loop(Server& server) : services_(server, [this](Task& task) { post(task); }) {
  services_.now_ns = steady_ns();
  services_.timers.add(services_.now_ns + kLookNs, *this);
}

void Loop::serve(Connection& connection) {
  services_.now_ns = now_ns();
  served_.push_back(&connection);
  connection.serve();
}

void Loop::serve_later(Connection& connection) {
  if (!is_ending_turn_ && !std::exchange(nudge_.is_posted, true)) post(nudge_);
  services_.touch(connection);
}

uint64_t Loop::on_turn_end() {
  services_.now_ns = now_ns();
  is_ending_turn_ = true;
  services_.timers.run_due(services_.now_ns);
  do {
    turn_.clear();
    turn_.swap(services_.touched);
    for (Session* const session : turn_) {
      session->unlist();
      serve(static_cast<Connection&>(*session));
    }
    submit_requests();
  } while (!services_.touched.empty());
  // A connection may have been served more than once.
  std::sort(served_.begin(), served_.end());
  served_.erase(std::unique(served_.begin(), served_.end()), served_.end());
  for (Connection* const connection : served_) {
    connection->settle();
    if (!connection->is_gone()) continue;
    std::erase(services_.touched, connection);
    connections_.erase(std::static_pointer_cast<Connection>(connection->shared_from_this()));
  }
  served_.clear();
  services_.tell_counts();
  is_ending_turn_ = false;
  return services_.touched.empty() ? services_.timers.next_ns().value_or(0) : services_.now_ns;
}

void Loop::run() {
  services_.timers.add(services_.now_ns + kLookNs, *this);
  services_.server.look(services_.now_ns);
  for (const auto& connection : connections_) connection->look_after();
}

}  // namespace kvhost::resp
