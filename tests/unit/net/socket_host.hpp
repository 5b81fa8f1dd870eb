// A FakeHost whose network service is the real one, for transports that serve on loopback.
//
// Threads:   any.
// Lifetime:  outlives the component.
#pragma once

#include "kvhost/net/net_service.hpp"
#include "kvhost/testing/fake_host.hpp"

namespace kvhost::testing {

class SocketHost : public FakeHost {
 public:
  explicit SocketHost(const kvh_store* store, uint64_t memory_bytes = uint64_t{256} << 20)
      : FakeHost(store),
        memory(std::make_shared<support::RequestMemory>(memory_bytes)),
        service_(memory) {
    offer(KVH_SERVICE_NET, service_.table_for("test", Context(table())));
  }

  net::NetService& service() { return service_; }

  const std::shared_ptr<support::RequestMemory> memory;

 private:
  net::NetService service_;
};

}  // namespace kvhost::testing
