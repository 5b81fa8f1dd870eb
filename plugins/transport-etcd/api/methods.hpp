// The methods of etcd's API, and the steps that all calls share: routing, the login, the deadline,
// and waiting for a cluster that cannot serve the call yet.
//
// Threads:   the call's loop.
#pragma once

#include <functional>
#include <string_view>

#include "rpc/rpc.hpp"

namespace kvhost::etcd {

enum class Needs : uint8_t {
  kNothing,
  kLogin,
  kData,  // a login and a tracked space
};

struct Method {
  // A unary handler runs again if it fails with a status that says that nothing was executed.
  using Unary = Task (*)(Rpc& rpc, const Message& request, Message& response);
  using Stream = Task (*)(Rpc& rpc);

  std::string_view name() const { return path.substr(path.rfind('/') + 1); }
  bool is_stream() const { return stream != nullptr; }

  std::string_view path;          // in gRPC
  std::string_view gateway_path;  // after /v3
  Needs needs = Needs::kData;
  Stream stream = nullptr;
  Unary unary = nullptr;
  Message* (*make_request)() = nullptr;
  Message* (*make_response)() = nullptr;
};

// Serves a call from its head to its last message.
Task serve(Rpc& rpc);
// Waits for the only request of a call.
Task receive_request(Rpc& rpc, Message& request);

// Repeats a call that the cluster has not executed, as etcd's members wait for an election.
class Retries {
 public:
  explicit Retries(Rpc& rpc);
  // Whether the call should pause() and try again after `status`.
  bool allow(const Status& status) const;
  Task pause();

 private:
  static constexpr uint64_t kPauseNs = 50'000'000;

  Rpc& rpc_;
  const uint64_t until_ns_;
};

// Repeats a read while the cluster has no quorum, for as long as the call may wait.
Task with_retries(Rpc& rpc, const std::function<Task()>& attempt);

}  // namespace kvhost::etcd
