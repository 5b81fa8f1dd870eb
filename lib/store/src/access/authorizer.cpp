#include "access/authorizer.hpp"

#include "kvhost/address.hpp"
#include "kvhost/engine/clock.hpp"
#include "support/line_text.hpp"

namespace kvhost::host {
namespace {

using PrincipalRef = std::shared_ptr<const Principal>;

constexpr std::size_t kShownKeyBytes = 100;

Status login_required() {
  return Status(StatusCode::UNAUTHENTICATED, "this node requires a login")
      .with_reason(KVH_REASON_LOGIN_REQUIRED);
}

Status protected_mode() {
  return {StatusCode::FORBIDDEN,
          "this node is in protected mode and serves only clients on its own machine. To serve "
          "others, configure [[security.authenticator]], or set [security] allow_insecure = true"};
}

std::string quoted_key(std::string_view key) {
  return "\"" + support::printable(key.substr(0, kShownKeyBytes)) +
         (key.size() > kShownKeyBytes ? "...\"" : "\"");
}

std::string in_space(uint32_t space) {
  if (space == KVH_SERVICE_SPACE)
    return " in the space of services, where its keys begin with its name and a slash";
  return space == 0 ? "" : " in space " + std::to_string(space);
}

std::string missing_key(const char* access, uint32_t space, std::string_view key) {
  return std::string(access) + " access to the key " + quoted_key(key) + in_space(space);
}

std::string range_text(uint32_t space, std::string_view start,
                       std::optional<std::string_view> end) {
  return "from " + (start.empty() ? "the first key" : quoted_key(start)) + " to " +
         (end ? quoted_key(*end) : "the last key") + in_space(space);
}

std::string missing_range(const char* access, uint32_t space, std::string_view start,
                          std::optional<std::string_view> end) {
  return std::string(access) + " access to the whole range " + range_text(space, start, end);
}

std::optional<std::string_view> end_of_delete(const kvh_op& op) {
  if ((op.flags & KVH_OP_TO_END) != 0) return std::nullopt;
  return detail::to_view(op.value);
}

std::string missing_for_op(const Permissions& permissions, const kvh_op& op, uint32_t call_space) {
  const uint32_t space = space_of(op.flags, call_space);
  const KeySet& writable = permissions.writable(space);
  const std::string_view key = detail::to_view(op.key);
  if (op.type != KVH_OP_DELETE_RANGE) {
    return writable.contains(key) ? std::string() : missing_key("write", space, key);
  }
  const std::optional<std::string_view> end = end_of_delete(op);
  return writable.covers(key, end) ? std::string() : missing_range("write", space, key, end);
}

bool is_audited(const kvh_call& call) { return (call.flags & KVH_CALL_COMBINED) == 0; }

}  // namespace

template <typename Rule>
Status Authorizer::check(uint64_t session, std::string_view action, bool is_audited,
                         Rule rule) const {
  if (!settings_.requires_login && !is_service_session(session)) return {};
  Status denial;
  const bool is_open = sessions_.with_client(session, [&](const SessionClient& client) {
    const PrincipalRef& principal = client.principal;
    if (!principal) {
      denial = client.end_of_login != nullptr
                   ? Status(StatusCode::UNAUTHENTICATED, client.end_of_login)
                   : login_required();
    } else if (const uint64_t at_ms = principal->identity.expires_at_ms;
               at_ms != 0 && at_ms <= engine::system_clock().wall_ms()) {
      denial = {StatusCode::UNAUTHENTICATED, kLoginExpired};
    } else if (const std::string missing = rule(principal); !missing.empty()) {
      denial = {StatusCode::FORBIDDEN,
                "user \"" + principal->identity.user + "\" does not have " + missing +
                    (principal->has_known_role
                         ? ""
                         : "; none of the user's roles is defined in [[security.role]]")};
    }
    if (denial.is_ok() || !is_audited) return;
    logins_.audit({.event = "denial", .is_ok = false, .action = action, .detail = denial.message()},
                  client);
  });
  return is_open ? denial : SessionTable::not_open(session);
}

Status Authorizer::check_peer(const SessionClient& client, bool is_exposed) const {
  if (settings_.requires_login || settings_.allows_insecure || !is_exposed) return {};
  if (const auto peer = Address::parse(client.peer); peer && peer->is_loopback()) return {};
  logins_.audit(
      {.event = "denial", .is_ok = false, .action = "connect", .detail = "protected mode"}, client);
  return protected_mode();
}

Status Authorizer::check_anonymous(bool is_exposed) const {
  if (settings_.requires_login) return login_required();
  return is_exposed && !settings_.allows_insecure ? protected_mode() : Status();
}

Status Authorizer::check_read(const kvh_call& call, const kvh_bytes* keys, uint64_t count) const {
  return check(call.session, "read", is_audited(call), [&](const PrincipalRef& principal) {
    const KeySet& readable = principal->permissions.readable(call.space);
    const kvh_bytes* const denied = readable.first_missing({keys, count});
    if (denied == nullptr) return std::string();
    return missing_key("read", call.space, detail::to_view(*denied));
  });
}

Status Authorizer::check_write(const kvh_call& call, const WriteInput& input,
                               std::string& user) const {
  return check(call.session, "write", is_audited(call), [&](const PrincipalRef& principal) {
    for (uint64_t i = 0; i < input.op_count; ++i) {
      std::string missing = missing_for_op(principal->permissions, input.op(i), call.space);
      if (!missing.empty()) return missing;
    }
    // The outcome of a condition reveals the key's existence, version or value.
    for (uint64_t i = 0; i < input.condition_count; ++i) {
      const kvh_condition condition = input.condition(i);
      const uint32_t space = space_of(condition.type, call.space);
      const std::string_view key = detail::to_view(condition.key);
      const KeySet& readable = principal->permissions.readable(space);
      if (!readable.contains(key)) return missing_key("read", space, key);
      if (compares_range(condition) && !readable.covers(key, end_of_range(condition))) {
        return missing_range("read", space, key, end_of_range(condition));
      }
    }
    if (call.request_id.size != 0) user = principal->identity.user;
    return std::string();
  });
}

Status Authorizer::check_leased_key(uint64_t session, uint32_t space, std::string_view key,
                                    bool is_write) const {
  return check(session, "lease", true, [&](const PrincipalRef& principal) {
    const Permissions& may = principal->permissions;
    if ((is_write ? may.writable(space) : may.readable(space)).contains(key)) return std::string();
    return std::string(is_write ? "write" : "read") + " access to every key of the lease";
  });
}

void Authorizer::audit_range_deletes(const kvh_call& call, const WriteInput& input) const {
  for (uint64_t i = 0; i < input.op_count; ++i) {
    const kvh_op op = input.op(i);
    if (op.type != KVH_OP_DELETE_RANGE) continue;
    const uint32_t space = space_of(op.flags, call.space);
    if (space >= kClientSpaces) continue;
    const std::string range = range_text(space, detail::to_view(op.key), end_of_delete(op));
    sessions_.with_client(call.session, [&](const SessionClient& client) {
      logins_.audit({.event = "range-delete", .detail = range}, client);
    });
  }
}

Status Authorizer::check_ranges(uint64_t session, uint32_t space,
                                std::span<const KeyInterval> ranges,
                                std::string_view action) const {
  return check(session, action, true, [&](const PrincipalRef& principal) {
    for (const KeyInterval& range : ranges) {
      if (!principal->permissions.readable(space).covers(range.start, range.end)) {
        return missing_range("read", space, range.start, range.end);
      }
    }
    return std::string();
  });
}

Result<std::vector<KeyInterval>> Authorizer::granted_parts(uint64_t session, uint32_t space,
                                                           const KeyInterval& range) const {
  std::vector<KeyInterval> parts = {range};
  KVHOST_TRY(check(session, "scan", true, [&](const PrincipalRef& principal) {
    parts = principal->permissions.readable(space).clip(range);
    return std::string();
  }));
  return parts;
}

Status Authorizer::check_rights(uint64_t session, uint32_t rights, std::string_view action) const {
  return check(session, action, true, [&](const PrincipalRef& principal) {
    const uint32_t missing = rights & ~principal->permissions.rights();
    if (missing == 0) return std::string();
    return "the right \"" + std::string(name_of_right(missing)) + "\", which \"" +
           support::printable(action.substr(0, kShownKeyBytes)) + "\" requires";
  });
}

Status Authorizer::use_rights(uint64_t session, uint32_t rights, std::string_view action,
                              std::string_view detail) const {
  KVHOST_TRY(check_rights(session, rights, action));
  if ((rights & KVH_RIGHT_ADMIN) == 0) return {};
  sessions_.with_client(session, [&](const SessionClient& client) {
    logins_.audit({.event = "admin", .action = action, .detail = detail}, client);
  });
  return {};
}

Result<PrincipalRef> Authorizer::principal(uint64_t session) const {
  PrincipalRef found;
  KVHOST_TRY(check(session, {}, false, [&](const PrincipalRef& principal) {
    found = principal;
    return std::string();
  }));
  return found;
}

}  // namespace kvhost::host
