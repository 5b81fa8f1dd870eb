#include "text/json_text.hpp"

namespace kvhost::http {

void append_seconds(std::string& out, uint64_t ms) {
  out += std::to_string(ms / 1000);
  if (ms % 1000 == 0) return;
  std::string decimals = std::to_string(1000 + ms % 1000).substr(1);
  while (decimals.back() == '0') decimals.pop_back();
  out.push_back('.');
  out += decimals;
}

}  // namespace kvhost::http
