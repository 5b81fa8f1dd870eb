#include "wire/hello.hpp"

#include <utility>

#include "kvhost/byte_reader.hpp"
#include "kvhost/byte_writer.hpp"

namespace kvhost::leader_follower {

std::string Hello::encode() const {
  std::string bytes;
  ByteWriter out(bytes);
  out.raw(kMagic);
  out.u32(version);
  out.counted32(strategy);
  out.counted32(cluster_id);
  out.counted32(peer.id);
  out.u64(peer.identity);
  out.u64(peer.incarnation);
  out.counted32(peer.advertise);
  out.u64(peer.data_version);
  return bytes;
}

Result<Hello> Hello::decode(std::string_view payload) {
  ByteReader in(payload);
  if (in.raw("magic", kMagic.size()) != kMagic) {
    return Status(StatusCode::PROTOCOL_ERROR,
                  "handshake: wrong magic number; the other side is not a kvhost peer");
  }
  Hello hello;
  hello.version = in.u32("version");
  if (in.ok() && hello.version != kProtocolVersion) return hello;
  hello.strategy = in.text("strategy");
  hello.cluster_id = in.text("cluster id");
  hello.peer.id = in.text("node id");
  hello.peer.identity = in.u64("identity");
  hello.peer.incarnation = in.u64("incarnation");
  hello.peer.advertise = in.text("advertise");
  hello.peer.data_version = in.u64("data version");
  KVHOST_TRY(in.finish("greeting"));
  return hello;
}

std::string Hello::encode_ping() const {
  std::string bytes;
  if (!peer.details) return bytes;
  ByteWriter out(bytes);
  out.counted32(report);
  out.u8(peer.details->is_seed ? 1 : 0);
  out.u8(peer.details->is_corrupt ? 1 : 0);
  for (const LogPosition& position : {peer.details->last, peer.details->committed}) {
    out.u64(position.epoch.counter);
    out.u64(position.epoch.node);
    out.u64(position.index);
  }
  out.u32(static_cast<uint32_t>(peer.details->members.size()));
  for (const NodeKey member : peer.details->members) out.u64(member);
  out.counted32(peer.details->configured_ids);
  out.u64(peer.details->first_leader);
  if (const auto has_leader = peer.details->has_leader) {
    out.u8(*has_leader ? 1 : 0);
    out.u8(peer.details->serves_rebuilds ? 1 : 0);
    out.u8(peer.details->is_rejoining ? 1 : 0);
    out.u8(peer.details->accepts_pieces ? 1 : 0);
  }
  return bytes;
}

Status Hello::decode_ping(std::string_view payload) {
  if (payload.empty()) return {};
  ByteReader in(payload);
  report = in.text("report");
  PeerDetails& details = peer.details.emplace();
  details.is_seed = in.flag("is seed");
  details.is_corrupt = in.flag("is corrupt");
  for (LogPosition* const position : {&details.last, &details.committed}) {
    position->epoch.counter = in.u64("epoch");
    position->epoch.node = in.u64("epoch's node");
    position->index = in.u64("index");
  }
  details.members.resize(in.count("members", sizeof(NodeKey)));
  for (NodeKey& member : details.members) member = in.u64("member");
  if (in.left() != 0) {
    details.configured_ids = in.text("configured ids");
    details.first_leader = in.u64("first leader");
  }
  if (in.left() != 0) details.has_leader = in.u8("has leader") == 1;
  if (in.left() != 0) details.serves_rebuilds = in.u8("serves rebuilds") == 1;
  if (in.left() != 0) details.is_rejoining = in.u8("is rejoining") == 1;
  if (in.left() != 0) details.accepts_pieces = in.u8("accepts pieces") == 1;
  in.raw("fields of later releases", in.left());
  return in.finish("ping");
}

Status Hello::check(const Hello& own) const {
  const auto differs = [](const char* what, const std::string& expected, const std::string& found) {
    return Status(StatusCode::CONFLICT,
                  std::string(what) + ": expected \"" + expected + "\", found \"" + found + "\"");
  };
  if (version != own.version) {
    return {StatusCode::NOT_SUPPORTED, "protocol version: expected " + std::to_string(own.version) +
                                           ", found " + std::to_string(version)};
  }
  if (strategy != own.strategy) return differs("replication strategy", own.strategy, strategy);
  if (cluster_id != own.cluster_id) return differs("cluster_id", own.cluster_id, cluster_id);
  if (peer.id.empty() || peer.identity == 0) {
    return {StatusCode::PROTOCOL_ERROR, "handshake: the peer sent no node id or data directory id"};
  }
  return {};
}

std::string encode_verdict(const Status& verdict) {
  std::string bytes;
  ByteWriter out(bytes);
  out.u32(static_cast<uint32_t>(verdict.code()));
  out.counted32(verdict.message());
  return bytes;
}

Status decode_verdict(std::string_view payload) {
  ByteReader in(payload);
  const uint32_t code = in.u32("verdict");
  std::string words = in.text("words");
  KVHOST_TRY(in.finish("verdict"));
  if (code >= kStatusTable.size()) {
    return {StatusCode::PROTOCOL_ERROR, "handshake reply: unknown code " + std::to_string(code)};
  }
  return code == 0 ? Status() : Status(static_cast<StatusCode>(code), std::move(words));
}

}  // namespace kvhost::leader_follower
