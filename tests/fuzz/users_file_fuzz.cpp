// Feeds arbitrary bytes to the users file. Whatever parses must survive an edit.
#include <cstdint>
#include <cstdlib>
#include <string_view>

#include "users_file.hpp"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace kvhost::users;
  const std::string_view text(reinterpret_cast<const char*>(data), size);
  auto users = parse_users(text, "users.toml");
  if (!users || users->empty()) return 0;
  const auto edited = with_user(text, "users.toml", users->front().name, std::nullopt);
  users->erase(users->begin());
  if (!edited || parse_users(*edited, "users.toml").value() != *users) std::abort();
  return 0;
}
