// The C table of the store, as one transport or service gets it.
//
// Threads:   any.
// Lifetime:  borrows the core.
#pragma once

#include <atomic>
#include <string>

#include "kvhost/abi/store.h"

namespace kvhost::host {

class StoreParts;

struct StoreTable {
  explicit StoreTable(StoreParts& store_core);
  StoreTable(const StoreTable&) = delete;
  StoreTable& operator=(const StoreTable&) = delete;

  void give_to_service(std::string name);

  StoreParts& core;
  // Whether the transport listens beyond loopback, so that protected mode applies to its clients.
  std::atomic<bool> is_exposed{false};
  // The name of the service that gets this table. Empty for a transport.
  std::string service;
  kvh_store table{};
};

}  // namespace kvhost::host
