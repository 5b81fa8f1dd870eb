// The scripts that EVALSHA can name. Those of SCRIPT LOAD and those of EVAL have a budget each, and
// a full budget evicts its least recently used script.
//
// Threads:   any.
#pragma once

#include <list>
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
  std::shared_ptr<const Script> find(std::string_view sha);
  // `is_loaded` is true for SCRIPT LOAD.
  void add(const std::shared_ptr<const Script>& script, bool is_loaded);
  void clear();
  // Whether a script has been evicted since the last clear().
  bool has_evicted() const;

 private:
  struct Pool {
    std::list<std::shared_ptr<const Script>> by_use;  // the most recently used one is last
    std::size_t bytes = 0;
  };
  struct Place {
    Pool* pool;
    std::list<std::shared_ptr<const Script>>::iterator at;
  };

  mutable std::mutex mutex_;
  std::map<std::string_view, Place> places_;
  Pool loaded_;
  Pool evaluated_;
  bool has_evicted_ = false;
};

}  // namespace kvhost::resp
