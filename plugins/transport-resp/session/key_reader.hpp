// Reads the keys that a KeyView wants, in as few calls as the store allows:
//
//   while (!reader.is_done()) KVHOST_CO_TRY(reader.accept(co_await reader.read()));
//
// It is not a coroutine itself, which saves an allocation for each command.
//
// Threads:   as Flight.
// Lifetime:  borrows the flight and the view.
#pragma once

#include <cstddef>
#include <cstdint>

#include "command/key_view.hpp"
#include "session/flight.hpp"

namespace kvhost::resp {

class KeyReader {
 public:
  struct Options {
    // Without values, a read that is too large is repeated in smaller parts.
    bool keeps_values = true;
    bool counts_hits = true;
    std::size_t max_bytes = SIZE_MAX;  // of the values of one read
  };

  KeyReader(Flight& flight, KeyView& view, Options options)
      : flight_(flight), view_(view), options_(options) {}

  bool is_done() const { return next_ == view_.items().size(); }
  Flight::Wait read();
  // Takes the status of read(), and returns an error if reading cannot continue.
  Status accept(const Status& status);

 private:
  void load(const kvh_entry* entries, uint64_t count, uint64_t stride);

  Flight& flight_;
  KeyView& view_;
  const Options options_;
  std::size_t next_ = 0;           // the first item that is not loaded
  std::size_t max_keys_ = 10'000;  // at first the store's limit for one read
  // These describe the last read.
  std::size_t keys_ = 0;
  std::size_t bytes_ = 0;
  bool was_pending_ = false;
};

}  // namespace kvhost::resp
