// A connection to a sentinel port whose member cannot name the master. It refuses the first
// command.
//
// Threads:   the loop's.
#pragma once

#include <string>
#include <string_view>

#include "kvhost/net_connection.hpp"
#include "session/sentinel_replies.hpp"
#include "wire/quoting.hpp"

namespace kvhost::resp {

class SentinelRefusal final : public NetConnection {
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
