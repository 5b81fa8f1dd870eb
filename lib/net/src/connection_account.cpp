#include "connection_account.hpp"

#include <utility>

#include "connection.hpp"

namespace kvhost::net {

ConnectionAccount::ConnectionAccount(MemoryBudget& budget, Connection& connection)
    : kvh_net_task{[](kvh_net_task* task) noexcept {
                     static_cast<ConnectionAccount*>(task)->on_loop();
                   },
                   nullptr},
      budget_(budget),
      connection_(connection) {}

bool ConnectionAccount::try_reserve(uint64_t bytes) {
  bool is_reserved = false;
  budget_.change_replies(
      share_, [&](auto& ledger, auto& entry) { is_reserved = ledger.try_reserve(entry, bytes); });
  return is_reserved;
}

void ConnectionAccount::wait(uint64_t bytes, uint64_t deadline_ns, Resume resume) {
  budget_.change_replies(share_, [&](auto& ledger, auto& entry) {
    ledger.wait(entry, {bytes, deadline_ns, std::move(resume)});
  });
}

void ConnectionAccount::release(uint64_t bytes) noexcept {
  KVHOST_INVARIANT(bytes != 0, "an empty reservation would post the task twice");
  budget_.change_replies(share_, [&](auto& /*ledger*/, auto& entry) {
    if (entry.is_closed) return;
    if (released_bytes_ == 0) connection_.loop().post(*this);
    released_bytes_ += bytes;
  });
}

void ConnectionAccount::on_loop() {
  budget_.change_replies(share_, [&](auto& /*ledger*/, auto& /*entry*/) {
    arrived_bytes_ += std::exchange(released_bytes_, 0);
  });
  connection_.touch();
}

void ConnectionAccount::release_arrived() {
  budget_.change_replies(share_, [&](auto& ledger, auto& entry) {
    ledger.release(entry, std::exchange(arrived_bytes_, 0));
  });
}

void ConnectionAccount::close() {
  budget_.change_replies(share_, [](auto& ledger, auto& entry) { ledger.close(entry); });
}

}  // namespace kvhost::net
