// The scripts that EVALSHA can name. The oldest ones are dropped when the cache is full, and
// clients send them again after NOSCRIPT.
//
// Threads:   any.
#pragma once

#include <deque>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>

#include "kvhost/result.hpp"

namespace kvhost::resp {

// 40 lower-case hexadecimal digits.
std::string sha1_hex(std::string_view bytes);

struct Script {
  // Reads the flags in a first line such as "#!lua flags=no-writes".
  static Result<std::shared_ptr<const Script>> parse(std::string_view text, std::string sha);

  std::string sha;
  std::string source;  // without the text of that line
  bool has_shebang = false;
  bool is_read_only = false;
};

class ScriptCache {
 public:
  std::shared_ptr<const Script> find(std::string_view sha) const;
  void add(const std::shared_ptr<const Script>& script);
  void clear();

 private:
  mutable std::mutex mutex_;
  std::map<std::string_view, std::shared_ptr<const Script>> scripts_;
  std::deque<std::shared_ptr<const Script>> by_age_;
  std::size_t bytes_ = 0;
};

}  // namespace kvhost::resp
