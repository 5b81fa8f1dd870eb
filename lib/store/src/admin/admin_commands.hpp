// What an administrator may ask a node to do, by name; answers are JSON texts.
//
// Threads:   run on the background lane, or on one for what takes hours.
// Errors:    UNKNOWN_ROUTE lists the names.
#pragma once

#include <atomic>
#include <string>
#include <string_view>

#include "kvhost/engine/engine.hpp"
#include "kvhost/result.hpp"

namespace kvhost::host {

class PendingCall;
class StoreCore;
struct AdminParts;

// What a command works on. The engine is kept from the begin on: the store may let go of it
// meanwhile.
struct CommandScope {
  engine::Engine& engine;
  StoreCore& core;
  AdminParts& admin;
  const PendingCall& call;
  // A command may store a literal here that names what it waits for, for the error at its deadline.
  std::atomic<const char*>* awaited = nullptr;
};

bool is_admin_command(std::string_view name);
// The executor's lane for a command. Short commands must not wait behind those that take hours.
uint32_t lane_of_command(std::string_view name);
// Whether the arguments may hold secrets, which must stay out of the audit log.
bool has_secret_arguments(std::string_view name);
// Names that the strategy gets: "cluster-promote" is its "promote".
inline constexpr std::string_view kClusterPrefix = "cluster-";
Status unknown_command(std::string_view name, bool has_strategy);

// Requires is_admin_command(name).
Result<std::string> run_admin_command(CommandScope scope, std::string_view name,
                                      std::string_view arguments);

}  // namespace kvhost::host
