#include "config/node_schema.hpp"

#include <cstdio>
#include <cstdlib>

#include "config/security_settings.hpp"
#include "kvhost/abi/authenticator.h"
#include "kvhost/abi/compaction.h"
#include "kvhost/abi/filter.h"
#include "kvhost/abi/keys.h"
#include "kvhost/abi/metrics.h"
#include "kvhost/abi/replication.h"
#include "kvhost/abi/service.h"
#include "kvhost/abi/transport.h"
#include "kvhost/options.hpp"

namespace kvhost::host {
namespace {

constexpr Option with_default(Option option, std::string_view text) {
  option.default_text = OptionText(text);
  return option;
}

constexpr auto kNodeOptions = kvhost::options(
    kvhost::string("id", "node1").doc("the name of this node in the cluster and in logs"),
    kvhost::file_path("data_dir", "./data")
        .doc("the data directory; a relative path is resolved against this file's directory"),
    kvhost::file_path("backup_dir", "./backups").doc("the directory for checkpoints and backups"),
    with_default(kvhost::strings("plugin_path"), "/usr/lib/kvhost/plugins")
        .reloadable()
        .doc("directories to search for plugins, in addition to ../lib/kvhost/plugins relative to "
             "the program"),
    kvhost::duration("request_timeout", "5s")
        .min("1ms")
        .max("1h")
        .doc("the timeout for requests that do not specify their own"),
    kvhost::duration("slow_request", "100ms")
        .min("0s")
        .max("1h")
        .reloadable()
        .doc("a request that takes this long appears in `kvctl slow`, and one that takes five "
             "times as long also in the node's log; 0s turns both off"),
    kvhost::duration("drain_timeout", "10s")
        .min("0s")
        .max("1h")
        .reloadable()
        .doc("how long shutdown (SIGTERM) waits for requests in flight"),
    kvhost::duration("handover_timeout", "5m")
        .min("0s")
        .max("30d")
        .reloadable()
        .doc("after a transport has been replaced, how long its open connections may keep using "
             "the old code before they are drained"),
    kvhost::duration("max_clock_leap", "1m")
        .min("100ms")
        .doc("the largest forward jump of the system clock that a running node follows. A larger "
             "jump is reported as clock skew and does not expire keys"),
    kvhost::duration("hang_timeout", "1m")
        .min("0s")
        .doc("how long a plugin's call may block clients before the node fails its liveness "
             "checks, so that it is restarted. It counts as at least 5s; 0s means no limit"),
    kvhost::size("min_send_rate", "4KiB")
        .min("1B")
        .doc("the bytes per second that a client must send while its large request keeps another "
             "one waiting for memory; a slower client is disconnected"),
    kvhost::duration("check_interval", "24h")
        .min("0s")
        .doc("how often the members of a cluster compare their data, and a standalone node scrubs "
             "its tables; 0s turns both off"),
    kvhost::boolean("auto_replace", true)
        .doc("whether a member whose data is corrupt or was rolled back replaces itself with a "
             "copy from the cluster. If false, it exits with code 65"),
    kvhost::integer("io_threads", 2)
        .min(1)
        .max(256)
        .doc("the number of I/O threads shared by all transports. The default grows with the CPUs "
             "and [engine] memory"),
    kvhost::integer("read_threads", 4)
        .min(1)
        .max(256)
        .doc("the number of scans and uncached reads that run at the same time, not counting small "
             "ones that wait for the disk. The default grows with the CPUs and [engine] memory"),
    kvhost::choice("log_level", "info", "debug", "info", "warning", "error")
        .reloadable()
        .doc("the lowest severity that is logged"),
    kvhost::choice("log_format", "text", "text", "json")
        .doc("the format of the log lines written to stderr"));

constexpr auto kEngineOptions = kvhost::options(
    kvhost::size("memory", "1GiB")
        .min("16MiB")
        .max("16TiB")
        .doc("the total memory budget for memtables, the block cache, filters and block indexes. "
             "The default is capped at a third of the cgroup's memory limit"),
    kvhost::size("memtable_size", "64MiB")
        .min("1MiB")
        .max("4GiB")
        .doc("the size at which a memtable is flushed to a table; at most half of `memory`. The "
             "default is capped at a quarter of `memory`"),
    kvhost::choice("wal_sync", "always", "always", "interval", "never")
        .doc("when the WAL is synced to disk: before a write is acknowledged (always), within "
             "wal_sync_interval (interval), or whenever the kernel decides (never). Ignored if the "
             "replication strategy keeps its own log"),
    kvhost::duration("wal_sync_interval", "10ms")
        .min("1ms")
        .max("1h")
        .doc("with wal_sync = \"interval\", the longest time that an acknowledged write stays "
             "unsynced"),
    kvhost::size("wal_segment_size", "64MiB")
        .min("1MiB")
        .max("4GiB")
        .doc("the size of each preallocated WAL file"),
    kvhost::choice("compression", "lz4", "none", "lz4", "zstd")
        .doc("the compression algorithm for table blocks"),
    kvhost::integer("table_format", 2)
        .min(1)
        .max(2)
        .doc("the format of new SSTables; 1 is larger, but releases before 0.3.0 can read it. A "
             "cluster writes 1 until all its members can read 2"),
    kvhost::integer("compaction_workers", 0)
        .min(0)
        .max(64)
        .doc("the number of threads that compact. Each can run a compaction, and idle ones share a "
             "large one. 0 runs one compaction at a time, in up to two threads. The default "
             "grows with the CPUs and `memory`"),
    kvhost::size("max_key_size", "64KiB").min("1B").max("1MiB").doc("the maximum size of a key"),
    kvhost::size("max_value_size", "64MiB")
        .min("1B")
        .max("512MiB")
        .doc("the maximum size of a value"));

constexpr auto kWatchOptions = kvhost::options(
    kvhost::size("history", "64MiB")
        .doc("the memory for recent changes, from which a watch can resume; 0B turns watches off. "
             "It is part of [engine] memory, and at most a quarter of it. The default is capped at "
             "a sixteenth"));

constexpr auto kHistoryOptions = kvhost::options(
    kvhost::duration("retention", "0s")
        .min("0s")
        .max("3650d")
        .reloadable()
        .doc("how long changes and the values that they replaced stay on disk; 0s keeps none, and "
             "deletes an existing history. If the option is omitted, an existing history stays. "
             "Turning the history on or off needs a restart"),
    kvhost::size("max_size", "4GiB")
        .min("1MiB")
        .doc("the size of the history's files at which the oldest changes are dropped early"));

constexpr auto kCompactionOptions =
    kvhost::options(kvhost::boolean("allow_lossy_drop", false)
                        .doc("allow the compaction policy to delete the oldest live data to stay "
                             "within a size limit, such as the time-window policy's max_size"));

constexpr auto kEncryptionOptions = kvhost::options(
    kvhost::boolean("enabled", true)
        .reloadable()
        .doc("whether the node encrypts what it writes. If false, it writes plain text, and uses "
             "the keys only to read"));

template <std::size_t N>
Schema make_schema(const char* name, const OptionList<N>& options) {
  // The rows are copied below; the table itself need not stay.
  const kvhost::detail::OptionTable table(options.items.data(), N);
  auto schema = read_schema(table.rows(), table.count(), sizeof(kvh_option), name);
  if (!schema) {
    std::fprintf(stderr, "kvhost: %s\n", schema.error().message().c_str());
    std::abort();
  }
  return std::move(*schema);
}

template <std::size_t N>
SectionSchema make_section(const char* name, const char* doc, const OptionList<N>& options) {
  return {name, doc, make_schema(name, options)};
}

[[noreturn]] void no_such_section(std::string_view name) {
  std::fprintf(stderr, "kvhost: there is no section [%.*s]\n", static_cast<int>(name.size()),
               name.data());
  std::abort();
}

}  // namespace

const std::vector<SectionSchema>& host_sections() {
  static const auto* const kSections = new std::vector<SectionSchema>{
      make_section("node", "General settings of the node.", kNodeOptions),
      make_section("engine", "The storage engine.", kEngineOptions),
      make_section("watch", "The history of changes.", kWatchOptions),
      make_section("history", "The history on disk, for undo, reads of the past and recovery.",
                   kHistoryOptions),
      make_section("security", "TLS, roles and the audit log.", kSecurityOptions),
  };
  return *kSections;
}

const Schema& section_schema(std::string_view name) {
  for (const auto& section : host_sections()) {
    if (section.name == name) return section.options;
  }
  no_such_section(name);
}

const std::vector<ComponentSection>& component_sections() {
  static const auto* const kSections = new std::vector<ComponentSection>{
      {"compaction", "The compaction policy, which decides which sorted runs to merge and when.",
       KVH_KIND_COMPACTION, false, false, make_schema("compaction", kCompactionOptions)},
      {"replication",
       "The replication strategy, which orders writes and copies them to other nodes. Use \"none\" "
       "for a standalone node.",
       KVH_KIND_REPLICATION,
       false,
       true,
       {}},
      {"transport",
       "A client protocol. Add one section for each protocol.",
       KVH_KIND_TRANSPORT,
       true,
       false,
       {}},
      {"metrics",
       "The exporter that publishes the node's metrics to a monitoring system. Use \"none\" to "
       "disable it. To run several exporters, write `[[metrics]]` once for each.",
       KVH_KIND_EXPORTER,
       false,
       true,
       {}},
      {"service",
       "A service, which runs in the background and has no client port. Add one section for each "
       "service.",
       KVH_KIND_SERVICE,
       true,
       false,
       {}},
      {"filter",
       "A filter, which can refuse the writes of clients. Add one section for each filter. They "
       "run in this order.",
       KVH_KIND_FILTER,
       true,
       false,
       {}},
      {kAuthenticatorSection,
       "An authenticator, which checks the credentials of clients. With at least one, every client "
       "must log in. The authenticators are asked in order.",
       KVH_KIND_AUTHENTICATOR,
       true,
       false,
       {}},
      {kEncryptionSection,
       "The provider of the keys for encryption at rest. Without this section, the node stores "
       "plain text. SIGHUP loads the keys again, and can add, change or remove the section.",
       KVH_KIND_KEYS, false, false, make_schema(kEncryptionSection, kEncryptionOptions)},
  };
  return *kSections;
}

const ComponentSection& component_section(std::string_view name) {
  for (const auto& section : component_sections()) {
    if (section.name == name) return section;
  }
  no_such_section(name);
}

const OptionSchema& transport_tls_option() {
  static constexpr auto kOption =
      kvhost::options(kvhost::boolean("tls", true)
                          .doc("whether this transport uses [security.tls], if that is set"));
  static const auto* const kSchema = new Schema(make_schema("transport", kOption));
  return kSchema->front();
}

const OptionSchema& trusted_proxies_option() {
  static constexpr auto kOption = kvhost::options(
      kvhost::strings("trusted_proxies")
          .doc(
              "the addresses and networks of proxies, such as [\"10.0.0.0/24\"]. Their connections "
              "must begin with a header of the PROXY protocol, which names the client"));
  static const auto* const kSchema = new Schema(make_schema("transport", kOption));
  return kSchema->front();
}

}  // namespace kvhost::host
