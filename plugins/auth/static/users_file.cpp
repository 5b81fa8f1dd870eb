#include "users_file.hpp"

#include <algorithm>
#include <set>
#include <utility>

#include "kvhost/abi/authenticator.h"
#include "kvhost/toml.hpp"
#include "kvhost/utf8.hpp"
#include "secrets.hpp"

namespace kvhost::users {
namespace {

constexpr int64_t kVersion = 1;
constexpr std::size_t kSha256Digits = 64;

struct Parsed {
  std::vector<User> users;
  // The first and the last line of each user's section.
  std::vector<std::pair<uint32_t, uint32_t>> lines;
};

class Parser {
 public:
  explicit Parser(std::string_view source) : source_(source) {}

  Result<Parsed> parse(std::string_view text) {
    KVHOST_TRY_ASSIGN(const toml::table root, parse_toml(text, source_));
    // An empty file is more likely a failed copy than a decision to remove all users.
    const toml::node* const version = root.get("version");
    if (version == nullptr) return toml_error(source_, {}, "the line `version = 1` is missing");
    if (version->value_exact<int64_t>() != kVersion) {
      return error(*version, "unsupported version; this release reads version = 1");
    }
    for (const auto& [key, value] : root) {
      if (key == "version") continue;
      if (key != "user" || !value.is_array()) {
        return error(value, "expected only `version` and [[user]] sections");
      }
      for (const toml::node& item : *value.as_array()) KVHOST_TRY(add_user(item));
    }
    return std::move(parsed_);
  }

 private:
  Status error(const toml::node& node, std::string_view text) const {
    return toml_error(source_, node.source().begin, text);
  }

  Result<std::string> name_in(const toml::node& node, const std::string& what) const {
    const auto name = node.value_exact<std::string>();
    if (!name) return error(node, what + ": expected a string");
    const Status valid = check_name(*name);
    if (!valid.is_ok()) return error(node, what + ": " + valid.message());
    return *name;
  }

  Status read_member(std::string_view key, const toml::node& value, User& user) {
    std::string text = value.value_exact<std::string>().value_or("");
    if (key == "name") {
      KVHOST_TRY_ASSIGN(user.name, name_in(value, "name"));
      if (!names_.insert(user.name).second) {
        return error(value, "there are two users named \"" + user.name + "\"");
      }
    } else if (key == "roles") {
      if (!value.is_array()) return error(value, "roles: expected a list such as [\"orders\"]");
      for (const toml::node& role : *value.as_array()) {
        KVHOST_TRY_ASSIGN(user.roles.emplace_back(), name_in(role, "roles"));
      }
    } else if (key == "token_sha256") {
      for (char& c : text) c = static_cast<char>(std::tolower(static_cast<unsigned char>(c)));
      if (text.size() != kSha256Digits || text.find_first_not_of("0123456789abcdef") != text.npos) {
        return error(value, "token_sha256: expected 64 hexadecimal digits");
      }
      if (!tokens_.insert(text).second) return error(value, "two users have the same token");
      user.token_sha256 = std::move(text);
    } else if (key == "password_argon2id") {
      if (!is_password_hash(text)) {
        return error(value, "password_argon2id: expected a hash from `kvctl user add --password`");
      }
      user.password_argon2id = std::move(text);
    } else {
      return error(value,
                   "unknown key; a user has name, roles, token_sha256 and password_argon2id");
    }
    return {};
  }

  Status add_user(const toml::node& node) {
    if (!node.is_table()) return error(node, "expected a [[user]] section");
    User& user = parsed_.users.emplace_back();
    auto& [first, last] = parsed_.lines.emplace_back(node.source().begin.line, 0);
    for (const auto& [key, value] : *node.as_table()) {
      KVHOST_TRY(read_member(key.str(), value, user));
      last = std::max(last, value.source().end.line);
    }
    return user.name.empty() ? error(node, "this user has no name") : Status();
  }

  const std::string_view source_;
  Parsed parsed_;
  std::set<std::string> names_;
  std::set<std::string> tokens_;
};

// Where a line begins, counted from 1.
std::size_t offset_of_line(std::string_view text, uint32_t line) {
  std::size_t offset = 0;
  while (--line != 0 && offset < text.size()) {
    offset = std::min(text.find('\n', offset), text.size() - 1) + 1;
  }
  return offset;
}

}  // namespace

Status check_name(std::string_view name) {
  const auto is_forbidden = [](unsigned char byte) {
    return byte < ' ' || byte == 0x7f || byte == ':' || byte == ',' || byte == '"' || byte == '\\';
  };
  if (!name.empty() && name.size() <= KVH_MAX_USER_BYTES && is_utf8(name) &&
      !name.starts_with(' ') && !name.ends_with(' ') && std::ranges::none_of(name, is_forbidden)) {
    return {};
  }
  return {StatusCode::INVALID_ARGUMENT,
          "a name must have 1 to 256 bytes of UTF-8. It cannot contain control characters, colons, "
          "commas, double quotes or backslashes, or begin or end with a space"};
}

Result<std::vector<User>> parse_users(std::string_view text, std::string_view source) {
  KVHOST_TRY_ASSIGN(Parsed parsed, Parser(source).parse(text));
  return std::move(parsed.users);
}

std::string user_text(const User& user) {
  std::string text = "[[user]]\nname = \"" + user.name + "\"\nroles = [";
  for (const std::string& role : user.roles) {
    text.append(text.ends_with('[') ? "\"" : ", \"").append(role) += '"';
  }
  text += "]\n";
  if (!user.token_sha256.empty()) text += "token_sha256 = \"" + user.token_sha256 + "\"\n";
  if (!user.password_argon2id.empty()) {
    text += "password_argon2id = \"" + user.password_argon2id + "\"\n";
  }
  return text;
}

Result<std::string> with_user(std::string_view text, std::string_view source, std::string_view name,
                              const std::optional<User>& user) {
  KVHOST_TRY_ASSIGN(Parsed parsed, Parser(source).parse(text));
  std::vector<User>& users = parsed.users;
  const std::string section = user ? user_text(*user) : "";
  std::string edited(text);
  if (const auto old = std::ranges::find(users, name, &User::name); old != users.end()) {
    const auto [first, last] = parsed.lines[static_cast<std::size_t>(old - users.begin())];
    const std::size_t begin = offset_of_line(text, first);
    edited.replace(begin, offset_of_line(text, last + 1) - begin, section);
    user ? void(*old = *user) : void(users.erase(old));
  } else if (user) {
    edited += (edited.ends_with('\n') ? "\n" : "\n\n") + section;
    users.push_back(*user);
  }
  if (const auto reread = parse_users(edited, source); reread && *reread == users) return edited;
  // The users are inline tables, which cannot be edited by lines.
  edited = kEmptyFile;
  for (const User& one : users) edited += "\n" + user_text(one);
  return edited;
}

}  // namespace kvhost::users
