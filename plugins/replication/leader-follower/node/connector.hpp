// Connects to whichever address of a peer's name answers first. The next attempt begins when the
// last one has failed or has been silent for a moment, and the earlier attempts go on.
//
// Threads:   one, the loop's.
// Lifetime:  the attempts keep themselves alive until `done` has run, which happens once.
// Errors:    the error of the last attempt that failed, or timed_out.
#pragma once

#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <chrono>
#include <functional>

namespace kvhost::leader_follower {

using Connected = std::function<void(boost::system::error_code, boost::asio::ip::tcp::socket)>;

// `addresses` must not be empty.
void connect_to_any(boost::asio::io_context& loop,
                    const boost::asio::ip::tcp::resolver::results_type& addresses,
                    std::chrono::milliseconds timeout, Connected done);

}  // namespace kvhost::leader_follower
