// verify: a stopped node's database, checked in full.
#include "kvhost/engine/verify.hpp"
#include "kvhost/shell_text.hpp"
#include "kvhost/size_text.hpp"
#include "offline/commands.hpp"
#include "offline/offline_node.hpp"
#include "offline/verify_report.hpp"
#include "text.hpp"

namespace kvhost::kvctl {

namespace {

Status verify_replication_log(const host::ReplicaLog& log, engine::VerifyReport& report) {
  if (!log.record_failure()) report.damage.push_back({"STRATEGY", log.record_failure().message()});
  const std::string what = "the " + log.strategy() + " log";
  const auto read = log.check();
  if (read.status().code() == StatusCode::NOT_SUPPORTED) {
    report.notes.push_back(what + " was not checked: " + read.error().message());
    return {};
  }
  KVHOST_TRY(with_format_advice(read.status()));
  if (!read->corruption) report.damage.push_back({what, read->corruption.message()});
  report.log_records += read->last_index - read->stored_index;
  return {};
}

}  // namespace

Status run_verify(Invocation& call) {
  engine::VerifyOptions options;
  if (call.streams.err_is_terminal && call.format == Format::kText) {
    options.on_file = [&call](std::string_view path, uint64_t bytes) {
      call.streams.err << "reading " << path;
      if (bytes > 0) call.streams.err << ", " << rounded_size_text(bytes);
      call.streams.err << '\n';
    };
  }
  auto& files = engine::posix_file_system();
  KVHOST_TRY_ASSIGN(const auto node, OfflineNode::open(call, call.arguments[0]));
  auto verified = engine::verify_database(files, node.database, options);
  if (!verified) return node.marker_failure ? with_format_advice(verified.error()) : node.marker_failure;
  engine::VerifyReport& report = *verified;
  if (!node.marker_failure) report.damage.push_back({"STATE", node.marker_failure.message()});
  if (node.log) KVHOST_TRY(verify_replication_log(*node.log, report));
  const Status shown = show_report(call, report, node.database);
  if (shown.code() != StatusCode::CORRUPTION) return shown;
  return shown.with_message(shown.message() +
                            "; restore from a backup or another node, or run `kvctl repair " +
                            shell_path(call.arguments[0]) + "`");
}

}  // namespace kvhost::kvctl
