// One client's connection. Its first bytes decide between HTTP/1.1 and HTTP/2.
//
// Threads:   its loop's.
// Lifetime:  its calls share it, so stop() waits until they are done.
// Errors:    a failed allocation ends this connection and no other.
#pragma once

#include <deque>
#include <memory>
#include <string>
#include <unordered_set>

#include "http/exchange.hpp"
#include "kvhost/net_connection.hpp"
#include "rpc/rpc.hpp"
#include "server/logins.hpp"
#include "server/loop.hpp"

namespace kvhost::etcd {

class Connection final : public NetConnection {
 public:
  Connection(Loop& loop, const NetPeer& peer);

  Loop& loop() const { return loop_; }
  Logins& logins() { return logins_; }
  // The address that the client has connected to.
  const std::string& local_address() const { return local_address_; }
  // Streams must end when this becomes true. Their calls are woken.
  bool is_draining() const { return is_draining_; }

  // Calls count until they are done, even if the client has reset their streams.
  void add_call(Rpc& rpc) { calls_.insert(&rpc); }
  void remove_call(Rpc& rpc) noexcept;
  std::size_t call_count() const { return calls_.size(); }
  // For the large requests that are being received or executed.
  Allowance& requests() { return requests_; }
  std::size_t cursor_count() const { return cursors_; }
  // Waits until the call may keep one cursor open, until return_cursor() or its end. Calls also
  // wait here while the client leaves many replies unread.
  Task wait_for_cursor(Rpc& rpc);
  void return_cursor(Rpc& rpc) noexcept;

  void update(Rpc& rpc) noexcept;
  void change_held(const HeldBytes& before, const HeldBytes& after) noexcept;
  // For the loop, which keeps its changed connections in a list.
  void flush() noexcept;
  std::shared_ptr<Connection> next_changed;

 private:
  void on_open(const NetPeer& peer) override;
  std::size_t on_receive(std::string_view bytes) override;
  void on_input_end() override;
  void on_hang_up() override { end_streams(); }
  void on_writable(uint64_t sent_bytes) override;
  void on_deadline() override;
  void on_limit(NetLimit limit) override;
  void on_drain() override;
  void on_close() override;

  void note_change() noexcept;
  void report_held() noexcept;
  void end_streams();
  bool has_free_cursor() const;
  void hand_out_cursors();
  void write_output();

  Loop& loop_;
  const std::string local_address_;
  Logins logins_;
  Allowance requests_;
  std::unique_ptr<Wire> wire_;  // null before the first bytes and after the end
  std::unordered_set<Rpc*> calls_;
  std::deque<Rpc*> cursor_waiters_;
  std::size_t cursors_ = 0;
  HeldBytes held_;
  HeldBytes reported_;
  bool is_changed_ = false;
  bool is_draining_ = false;
  bool has_input_ended_ = false;
};

}  // namespace kvhost::etcd
