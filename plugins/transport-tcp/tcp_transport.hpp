// The component `tcp`, on the host's network service.
//
// Threads:   as NetTransport.
// Lifetime:  create → start → drain → stop → destruction.
// Errors:    ADDRESS_IN_USE when the port is taken.
#pragma once

#include <memory>
#include <string>

#include "connection.hpp"
#include "kvhost/net.hpp"
#include "tcp_options.hpp"

namespace kvhost::tcp {

class TcpTransport final : public NetTransport {
 public:
  static constexpr auto kOptions = kTcpOptions;
  static Result<std::unique_ptr<TcpTransport>> create(Context& context, const Config& config);
  TcpTransport(const Context& context, const kvh_store& store, const TcpOptions& options);
  ~TcpTransport() override { stop(Deadline::max()); }

  Status reconfigure(const Config& config) override;
  std::string info() const override;

 private:
  std::shared_ptr<NetConnection> make_connection(NetLoop& loop, const NetPeer& peer) override;

  ConnectionEnvironment environment_;
};

}  // namespace kvhost::tcp
