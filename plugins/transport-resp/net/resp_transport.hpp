// The component `resp`, on the host's network service.
//
// Threads:   as NetTransport.
// Lifetime:  create → start → drain → stop → destruction.
// Errors:    ADDRESS_IN_USE when the port is taken.
#pragma once

#include <functional>
#include <memory>
#include <mutex>
#include <string>

#include "kvhost/net.hpp"
#include "server/resp_options.hpp"
#include "server/server.hpp"

namespace kvhost::resp {

class RespTransport : public NetTransport {
 public:
  static constexpr auto kOptions = kRespOptions;
  static Result<std::unique_ptr<RespTransport>> create(Context& context, const Config& config);
  RespTransport(const Context& context, const kvh_store& store, const RespOptions& options);
  ~RespTransport() override { RespTransport::stop(Deadline::max()); }

  void stop(Deadline deadline) override;
  Status reconfigure(const Config& config) override;
  std::string info() const override;

  // What SHUTDOWN does instead of ending the process; before start().
  void on_shutdown(std::function<void()> shut_down) { server_.shut_down = std::move(shut_down); }

 protected:
  // Fails if the host or the options do not allow the transport.
  static Result<const kvh_store*> store_for(Context& context, const Config& config, const RespOptions& options);
  void apply(const RespOptions& options);

 private:
  void on_listening(const std::string& address) override;
  Result<std::unique_ptr<NetLoop>> make_loop() override;
  std::shared_ptr<NetConnection> make_connection(NetLoop& loop, const NetPeer& peer) override;

  const std::string advertise_;
  const std::string sentinel_name_;
  Server server_;
  std::mutex limits_mutex_;  // keeps the newest settings last
};

}  // namespace kvhost::resp
