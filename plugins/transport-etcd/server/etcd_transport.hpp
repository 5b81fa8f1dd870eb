// The component `etcd`, on the host's network service.
//
// Threads:   as NetTransport.
// Lifetime:  create → start → drain → stop → destruction.
// Errors:    create() fails without a [history] retention, and start() on a sharded node.
#pragma once

#include <memory>
#include <string>

#include "kvhost/net.hpp"
#include "server/environment.hpp"

namespace kvhost::etcd {

class Loop;

class EtcdTransport final : public NetTransport {
 public:
  static constexpr auto kOptions = kEtcdOptions;
  static Result<std::unique_ptr<EtcdTransport>> create(Context& context, const Config& config);
  EtcdTransport(const Context& context, std::unique_ptr<Environment> environment);
  ~EtcdTransport() override { EtcdTransport::stop(Deadline::max()); }

  Status start() override;
  void stop(Deadline deadline) override;
  std::string info() const override;

 private:
  Result<std::unique_ptr<NetLoop>> make_loop() override;
  void on_listening(const std::string& address) override;
  std::shared_ptr<NetConnection> make_connection(NetLoop& loop, const NetPeer& peer) override;

  const std::unique_ptr<Environment> environment_;
  Loop* last_loop_ = nullptr;
};

}  // namespace kvhost::etcd
