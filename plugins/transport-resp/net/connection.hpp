// Connects one client's Session to the host's network service.
//
// Threads:   one, its loop's.
// Lifetime:  owned by its loop until it is closed and nothing is in flight for it.
// Errors:    a failed allocation ends this connection and no other.
#pragma once

#include <cstdint>
#include <memory>

#include "kvhost/net_connection.hpp"
#include "session/session.hpp"

namespace kvhost::resp {

class Loop;

// NetConnection comes first, so that its destructor releases the connection last.
class Connection final : public NetConnection, public Session {
 public:
  Connection(Loop& loop, std::shared_ptr<Client> client, uint64_t store_session);
  ~Connection() override;

  // Executes what has arrived.
  void serve();
  // Sends what is ready and says what it waits for; after serve().
  void settle();
  // The periodic check: gives memory back, and disconnects a client that is stuck.
  void look_after();
  bool is_gone() const { return is_closed_ && in_flight() == 0; }

 private:
  void on_open(const NetPeer& peer) override;
  std::size_t on_receive(std::string_view bytes) override;
  void on_input_end() override;
  void on_hang_up() override;
  void on_writable(uint64_t sent_bytes) override;
  void on_wake() override { abort(); }  // CLIENT KILL
  void on_limit(NetLimit limit) override;
  void on_drain() override;
  void on_close() override;
  void on_deadline() override { end_memory_wait(); }

  bool wait_for_memory(Task& task, uint64_t deadline_ns) noexcept override;
  void end_memory_wait();
  void report_to_host();

  void send_output();
  void update_interest();
  bool cut_off_if_stuck();

  Loop& owner_;
  Task* memory_waiter_ = nullptr;
  uint64_t memory_deadline_ns_ = 0;
  unsigned stuck_checks_ = 0;  // since the client last read or was within the output limit
  bool is_adopted_ = false;
  bool is_closed_ = false;
  bool has_had_input_ = false;
};

}  // namespace kvhost::resp
