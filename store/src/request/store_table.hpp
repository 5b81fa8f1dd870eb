// The C table of the store, as one transport gets it.
//
// Threads:   any.
// Lifetime:  borrows the core.
#pragma once

#include <atomic>

#include "kvhost/abi/store.h"

namespace kvhost::host {

class StoreCore;

struct StoreTable {
  explicit StoreTable(StoreCore& store_core);
  StoreTable(const StoreTable&) = delete;
  StoreTable& operator=(const StoreTable&) = delete;

  StoreCore& core;
  // Whether the transport listens beyond loopback, so that protected mode applies to its clients.
  std::atomic<bool> is_exposed{false};
  kvh_store table{};
};

}  // namespace kvhost::host
