#include "access/tickets.hpp"

#include <sodium/crypto_hash_sha256.h>
#include <unistd.h>

#include <array>
#include <string>

#include "kvhost/base64.hpp"
#include "kvhost/byte_reader.hpp"
#include "kvhost/byte_writer.hpp"
#include "request/step_call.hpp"

namespace kvhost::host {
namespace {

constexpr std::string_view kTicketPrefix = "kvhl_";
constexpr std::size_t kTicketRandomBytes = 48;
constexpr std::size_t kTicketSize = kTicketPrefix.size() + kTicketRandomBytes / 3 * 4;
constexpr uint64_t kTicketLifetimeMs = uint64_t{24} * 3600 * 1000;
constexpr uint8_t kTicketFormat = 1;

struct TicketRecord {
  std::string authenticator;
  Identity identity;
};

// Only the hash is stored, so a backup holds nothing that logs in.
std::string ticket_key(std::string_view ticket) {
  std::array<char, crypto_hash_sha256_BYTES> hash{};
  crypto_hash_sha256(reinterpret_cast<unsigned char*>(hash.data()),
                     reinterpret_cast<const unsigned char*>(ticket.data()), ticket.size());
  return "/tickets/" + encode_base64url({hash.data(), hash.size()});
}

std::string encode_ticket(const TicketRecord& record) {
  std::string bytes;
  ByteWriter out(bytes);
  out.u8(kTicketFormat);
  out.counted32(record.authenticator);
  out.counted32(record.identity.user);
  out.counted32(record.identity.stamp);
  out.u64(record.identity.expires_at_ms);
  out.u32(static_cast<uint32_t>(record.identity.roles.size()));
  for (const std::string& role : record.identity.roles) out.counted32(role);
  return bytes;
}

Result<TicketRecord> decode_ticket(std::string_view bytes) {
  ByteReader in(bytes);
  if (in.u8("format") != kTicketFormat) in.refuse("format", "it is unknown");
  TicketRecord record{in.text("authenticator"), {}};
  record.identity.user = in.text("user");
  record.identity.stamp = in.text("stamp");
  record.identity.expires_at_ms = in.u64("expiry");
  record.identity.roles.resize(in.count("roles", sizeof(uint32_t)));
  for (std::string& role : record.identity.roles) role = in.text("role");
  KVHOST_TRY(in.finish("the record of a ticket"));
  return record;
}

Status issue(StepCall& first, Logins& logins, kvh_bytes_sink sink) {
  KVHOST_TRY_ASSIGN(const auto principal, logins.for_ticket(first.call().session));
  std::array<char, kTicketRandomBytes> random{};
  if (::getentropy(random.data(), random.size()) != 0) {
    return {StatusCode::IO_ERROR, "the kernel provides no random bytes for a ticket"};
  }
  const std::string ticket =
      std::string(kTicketPrefix) + encode_base64url({random.data(), random.size()});
  engine::WriteBatch batch;
  batch.put(KVH_SERVICE_SPACE, ticket_key(ticket),
            encode_ticket({principal->authenticator, principal->identity}),
            {engine::Expiry::Kind::kAfter, kTicketLifetimeMs});
  return first.after_write(batch, [ticket, sink](StepCall& step, const WriteOutcome& outcome) {
    return step.complete([&] {
      if (outcome.status.is_ok()) detail::send(sink, ticket);
      return outcome.status;
    });
  });
}

// This node's own data is tried first, so that a known ticket works without a quorum.
Status redeem(StepCall& first, Logins& logins, const std::string& ticket, bool is_current) {
  return first.on_lane([&logins, ticket, is_current](StepCall& lane) -> Status {
    KVHOST_TRY_ASSIGN(const engine::GetResult found,
                      lane.engine().get({}, KVH_SERVICE_SPACE, ticket_key(ticket)));
    if (!found.found() && !is_current) {
      return lane.after_barrier(
          [&logins, ticket](StepCall& step) { return redeem(step, logins, ticket, true); });
    }
    TicketRecord record;
    if (found.found()) {
      KVHOST_TRY_ASSIGN(record, decode_ticket(found.value.view()));
    }
    return lane.complete([&]() -> Status {
      const uint64_t session = lane.call().session;
      if (found.found() && logins.resume(session, record.authenticator, record.identity)) {
        return {};
      }
      Status refusal = Status(StatusCode::UNAUTHENTICATED,
                              "the ticket is unknown, has expired or was revoked; log in again")
                           .with_reason(KVH_REASON_WRONG_CREDENTIALS);
      logins.refuse(session, record.identity.user, refusal);
      return refusal;
    });
  });
}

}  // namespace

bool is_ticket(std::string_view secret) {
  return secret.size() == kTicketSize && secret.starts_with(kTicketPrefix);
}

int32_t start_ticket_issue(StoreCore& core, Logins& logins, const kvh_call* call,
                           kvh_bytes_sink sink, kvh_done done, kvh_error* error) {
  CallTime time;
  if (const Status admitted = core.admit(call, time); !admitted) {
    return core.answer(RequestKind::kLogin, time, admitted, error);
  }
  return StepCall::start({core, RequestKind::kLogin, *call, time, done, error},
                         [&logins, sink](StepCall& step) { return issue(step, logins, sink); });
}

int32_t start_ticket_login(StoreCore& core, Logins& logins, const kvh_call* call,
                           std::string_view ticket, kvh_done done, kvh_error* error) {
  CallTime time;
  if (const Status admitted = core.admit(call, time); !admitted) {
    return core.answer(RequestKind::kLogin, time, admitted, error);
  }
  return StepCall::start({core, RequestKind::kLogin, *call, time, done, error},
                         [&logins, ticket](StepCall& step) {
                           return redeem(step, logins, std::string(ticket), false);
                         });
}

}  // namespace kvhost::host
