// Collects the consecutive GETs of one connection for a GetFlight, and estimates how many bytes the
// connection's reads in flight will bring.
//
// Threads:   the session's loop.
// Lifetime:  a member of its session. The keys are borrowed from the input until read(), which must
//            come before any other command or reply, and before the end of Session::work().
// Errors:    the replies have them.
#pragma once

#include <cstddef>
#include <string_view>
#include <vector>

namespace kvhost::resp {

class GetFlight;
class Session;

class GetQueue {
 public:
  explicit GetQueue(Session& session) : session_(session) {}

  void add(std::string_view key);
  void read() {
    if (!gets_.empty()) start_flight();
  }
  void clear() { gets_.clear(); }
  void trim();
  // `told` of the GETs that were asked for together made so many bytes of replies.
  void gets_were_read(std::size_t asked, std::size_t told, std::size_t bytes);

  // A read of the store that was not answered at once; the next ones are expected to bring about as
  // many bytes.
  void read_began() { ++reads_; }
  void read_ended(std::size_t bytes);
  std::size_t expected_bytes() const { return reads_ * read_bytes_; }

  // go_on() is called when there may be room.
  void stall(GetFlight& flight) { stalled_.push_back(&flight); }
  bool may_go_on() const;
  void go_on_with_stalled();

 private:
  static constexpr std::size_t kFirstGets = 4;
  // What a read is expected to bring before one has told.
  static constexpr std::size_t kFirstReadBytes = 64 << 10;

  void start_flight();

  Session& session_;
  std::vector<std::string_view> gets_;
  std::vector<std::string_view> reading_;
  std::size_t max_gets_ = kFirstGets;
  std::vector<GetFlight*> stalled_;
  std::size_t reads_ = 0;                     // in flight
  std::size_t read_bytes_ = kFirstReadBytes;  // that each is expected to bring
};

}  // namespace kvhost::resp
