// A connection to a sentinel port whose member cannot name the master. It refuses the first
// command.
//
// Threads:   the loop's.
// Lifetime:  until the first command, or for 2 s if the client sends none.
#pragma once

#include <string>
#include <string_view>

#include "kvhost/net_connection.hpp"
#include "session/sentinel_replies.hpp"
#include "wire/quoting.hpp"

namespace kvhost::resp {

class SentinelRefusal final : public NetConnection {
  // No login timeout applies, because there is no session.
  static constexpr uint64_t kSilenceNs = 2'000'000'000;

  void on_open(const NetPeer& /*peer*/) override { set_deadline(net_loop().now_ns() + kSilenceNs); }
  void on_deadline() override { close(); }
  std::size_t on_receive(std::string_view bytes) override {
    // Jedis 2.9.0 subscribes again after a disconnect, but never after an error.
    if (lower(bytes.substr(0, 32)).find("subscribe") == std::string::npos) {
      std::string text;
      ReplyWriter(text, 2).error(kCannotNameMaster);
      send(text);
    }
    close();
    return bytes.size();
  }
};

}  // namespace kvhost::resp
