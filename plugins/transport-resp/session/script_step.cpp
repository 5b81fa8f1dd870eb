#include "session/script_step.hpp"

#include <future>
#include <utility>

#include "command/handlers.hpp"
#include "command/reading.hpp"
#include "command/table.hpp"
#include "command/unknown_command.hpp"
#include "kvhost/size_text.hpp"
#include "session/listings.hpp"
#include "session/session_handlers.hpp"
#include "session/view_listing.hpp"
#include "wire/quoting.hpp"

namespace kvhost::resp {
namespace {

using ScriptPtr = std::shared_ptr<const Script>;

constexpr std::size_t kMaxScriptBytes = 4 << 20;
// The budget on an event loop.
constexpr uint64_t kLoopInstructions = 20'000;
constexpr uint64_t kLoopMemoryBytes = 1 << 20;
// The budget of ScriptStage::kBrief.
constexpr uint64_t kBriefInstructions = 500'000;
constexpr std::chrono::milliseconds kBriefTime{200};
// The budget on a thread, unless the script `may_be_large`.
constexpr uint64_t kThreadMemoryBytes = 4 << 20;
// The memory of a key in the view, apart from its bytes.
constexpr int64_t kViewItemBytes = 256;

// Executes a script's commands over the view.
class ViewHost final : public ScriptHost {
 public:
  ViewHost(const ScriptPlace& place, bool is_read_only, ScriptOutcome& outcome)
      : place_(place), view_(place.view), is_read_only_(is_read_only), outcome_(outcome) {}

  Result<int64_t> call(Arguments words, ReplyWriter& reply) override {
    const Command* const command = permitted_command(words, reply);
    if (command == nullptr) return 0;
    if (command->way == Way::kKeys) return run_on_keys(*command, words, reply);
    if (command->way == Way::kListing) {
      KVHOST_TRY(run_listing(*command, words, reply));
    } else if (command->session != &session_select) {
      command->session(place_.session, words, reply);
    } else if (const auto space = Reading(reply).database(words[1])) {
      view_.select(*space);
      reply.ok();
    }
    return 0;
  }
  // A script may run several times, so its lines may repeat.
  void log(int level, std::string_view text) override {
    const Log& log = place_.session.server().log;
    level == 3 ? log.warning(text) : level == 2 ? log.info(text) : log.debug(text);
  }

 private:
  static bool is_allowed(const Command& command) {
    return command.way == Way::kKeys || command.way == Way::kListing ||
           command.session == &session_select || command.session == &session_time ||
           command.session == &session_ping || command.session == &session_echo;
  }
  const Command* permitted_command(Arguments words, ReplyWriter& reply) const {
    const Command* command = find_command(words[0]);
    if (command != nullptr && words.size() >= 2 && !subcommands_of(*command).empty()) {
      command = find_subcommand(*command, words[1]);
    }
    if (command == nullptr) {
      reply.error("ERR Unknown Redis command called from script" + unsupported_feature(words[0]));
    } else if (!has_arity(*command, words.size())) {
      reply.error("ERR Wrong number of args calling Redis command from script");
    } else if (!is_allowed(*command) || command->has(kNoScript | kAdmin)) {
      reply.error("ERR This Redis command is not allowed from script");
    } else if (is_read_only_ && command->is_write()) {
      reply.error("ERR Write commands are not allowed from read-only scripts.");
    } else if (command->has(kDenyOom) && place_.session.server().is_out_of_memory) {
      reply.error("OOM command not allowed when used memory > 'maxmemory'.");
    } else {
      return command;
    }
    return nullptr;
  }
  Status interrupt(ScriptOutcome::Kind why) {
    outcome_.kind = why;
    return {StatusCode::CANCELLED, {}};
  }
  Status run_listing(const Command& command, Arguments words, ReplyWriter& reply) {
    const std::size_t listed = place_.listed_spaces.size();
    note_listed_spaces(command, words, view_.space(), place_.listed_spaces);
    if (place_.listed_spaces.size() != listed) return interrupt(ScriptOutcome::Kind::kNeedsListing);
    // A listing cannot be interrupted.
    if (place_.stage != ScriptStage::kLong) return interrupt(ScriptOutcome::Kind::kNeedsListing);
    return list_view_and_wait({place_.session, command, words, view_, place_.listed_snapshot,
                               place_.session.server().settings.script_memory_bytes},
                              reply);
  }
  Result<int64_t> run_on_keys(const Command& command, Arguments words, ReplyWriter& reply) {
    std::vector<OtherKey> keys;
    for (const std::size_t place : key_places(command, words.size()))
      keys.push_back({view_.space(), words[place]});
    if (const auto other = other_key(command, words)) keys.push_back(*other);
    int64_t growth = -value_bytes(keys);
    for (const auto& [space, key] : keys) {
      if (view_.has(space, key)) continue;
      if (place_.stage == ScriptStage::kLoop)
        return interrupt(ScriptOutcome::Kind::kNeedsNextStage);
      KVHOST_TRY(load(space, key));
      growth += kViewItemBytes + 2 * static_cast<int64_t>(key.size());
      KVHOST_TRY(check_size(growth + value_bytes({{space, key}})));
    }
    // The reply of MGET repeats a value as often as its key is named.
    if (!command.is_write())
      KVHOST_TRY(check_size(command.run == &run_mget ? value_bytes(keys) : 0));
    command.run(words, view_, reply);
    return growth + value_bytes(keys);
  }
  int64_t value_bytes(const std::vector<OtherKey>& keys) const {
    int64_t bytes = 0;
    for (const auto& [space, key] : keys) {
      if (const Record* const record = view_.find(space, key))
        bytes += static_cast<int64_t>(record->value.size());
    }
    return bytes;
  }
  Status check_size(int64_t bytes) {
    const uint64_t limit = place_.session.server().settings.script_memory_bytes;
    if (!place_.may_be_large && bytes > static_cast<int64_t>(kThreadMemoryBytes)) {
      return interrupt(place_.stage == ScriptStage::kLong ? ScriptOutcome::Kind::kNeedsMemory
                                                          : ScriptOutcome::Kind::kNeedsNextStage);
    }
    if (bytes <= static_cast<int64_t>(limit)) return {};
    return {StatusCode::TOO_LARGE,
            "the script was stopped and wrote nothing, because its values exceed " +
                exact_size_text(limit) + " (script_memory_limit)"};
  }
  Status load(uint32_t space, std::string_view key) {
    ++outcome_.reads;
    Call call;
    call.session = place_.session.store_session();
    call.space = space;
    call.reads_on_follower = true;
    const auto done = std::make_shared<std::promise<Status>>();
    Store(&place_.session.server().store)
        .read(
            call, {&key, 1}, [&](const EntryView& entry) { view_.add_loaded(space, key, entry); },
            [done](Status status) { done->set_value(std::move(status)); });
    return done->get_future().get();
  }

  const ScriptPlace& place_;
  KeyView& view_;
  const bool is_read_only_;
  ScriptOutcome& outcome_;
};

bool is_by_sha(const Command& command) { return command.name.starts_with("evalsha"); }

// Returns null after an error reply.
ScriptPtr find_script(ScriptCache& cache, bool by_sha, std::string_view text, ReplyWriter& reply) {
  if (!by_sha && text.size() > kMaxScriptBytes) {
    reply.error("ERR the script is larger than " + exact_size_text(kMaxScriptBytes));
    return nullptr;
  }
  std::string sha = by_sha ? lower(text) : sha1_hex(text);
  if (ScriptPtr known = cache.find(sha)) return known;
  if (by_sha) {
    reply.error(kNoScriptError);
    return nullptr;
  }
  const Result<ScriptPtr> parsed = Script::parse(text, std::move(sha));
  if (!parsed) reply.error(parsed.error());
  return parsed.value_or(nullptr);
}

bool has_valid_key_count(Arguments words, ReplyWriter& reply) {
  const auto count = Reading(reply).integer(words[2]);
  if (!count) return false;
  if (*count < 0) {
    reply.error("ERR Number of keys can't be negative");
  } else if (static_cast<uint64_t>(*count) > words.size() - 3) {
    reply.error("ERR Number of keys can't be greater than number of args");
  } else {
    return true;
  }
  return false;
}

ScriptLimits limits_at(const ScriptPlace& place) {
  const LiveSettings& settings = place.session.server().settings;
  const ScriptLimits full{settings.script_instructions, settings.script_memory_bytes,
                          place.deadline};
  KVHOST_INVARIANT(!place.may_be_large || place.stage == ScriptStage::kLong,
                   "a script has all memory before the last stage");
  const auto within = [&](uint64_t instructions, uint64_t memory_bytes,
                          std::chrono::nanoseconds time) {
    return ScriptLimits{std::min(full.instructions, instructions),
                        std::min(full.memory_bytes, memory_bytes),
                        std::min(full.deadline, std::chrono::steady_clock::now() + time)};
  };
  if (place.stage == ScriptStage::kLoop) {
    return within(kLoopInstructions, kLoopMemoryBytes, settings.script_loop_time);
  }
  if (place.stage == ScriptStage::kBrief) {
    return within(kBriefInstructions, kThreadMemoryBytes, kBriefTime);
  }
  if (place.may_be_large) return full;
  return {full.instructions, std::min(full.memory_bytes, kThreadMemoryBytes), full.deadline};
}

ScriptOutcome::Kind outcome_of(const Status& failure, const ScriptPlace& place) {
  const bool lacks_memory = failure.reason() == kScriptMemoryExceeded;
  const bool lacks_budget = lacks_memory || failure.reason() == kScriptTimeExceeded;
  if (place.stage == ScriptStage::kLoop || (place.stage == ScriptStage::kBrief && lacks_budget)) {
    return ScriptOutcome::Kind::kNeedsNextStage;
  }
  return lacks_memory && !place.may_be_large ? ScriptOutcome::Kind::kNeedsMemory
                                             : ScriptOutcome::Kind::kFailed;
}

Status evaluate_script(const ScriptPlace& place, const Command& command, Arguments words,
                       ReplyWriter& reply, ScriptOutcome& outcome) {
  const bool is_load = command.name == "load";
  const std::string_view text = words[is_load ? 2 : 1];
  // Redis reports a malformed digest before a bad number of keys.
  const bool is_malformed = is_by_sha(command) && text.size() != 40;
  if (!is_load && !is_malformed && !has_valid_key_count(words, reply)) return {};
  ScriptCache& cache = place.session.server().scripts;
  const ScriptPtr script = find_script(cache, is_by_sha(command), text, reply);
  if (!script && is_by_sha(command) && place.is_in_transaction && cache.has_evicted()) {
    // The client could not foresee an eviction, so the other commands must not apply either.
    outcome.kind = ScriptOutcome::Kind::kFailed;
    return Status(StatusCode::INVALID_ARGUMENT, "the script is not cached")
        .with_reason(kEvictedScript);
  }
  if (!script) return {};
  const bool is_refused = command.has(kReadonly) && script->has_shebang && !script->is_read_only;
  const Arguments keys = script_keys(command, words);
  const ScriptCall call{*script, keys, words.subspan(3 + keys.size()), is_load || is_refused};
  ViewHost host(place, command.has(kReadonly) || script->is_read_only, outcome);
  KVHOST_TRY_ASSIGN(const bool has_compiled,
                    place.sandbox.run(call, limits_at(place), host, reply));
  if (has_compiled && !is_by_sha(command)) cache.add(script, is_load);
  if (has_compiled && is_load) reply.bulk(script->sha);
  if (has_compiled && is_refused)
    reply.error("ERR Can not execute a script with write flag using *_ro command.");
  return {};
}

}  // namespace

ScriptOutcome run_script_step(const ScriptPlace& place, const Command& command, Arguments words,
                              ReplyWriter& reply) noexcept {
  ScriptOutcome outcome;
  const uint32_t space = place.view.space();
  detail::kept(outcome.failure,
               [&] { outcome.failure = evaluate_script(place, command, words, reply, outcome); });
  place.view.select(space);
  if (!outcome.failure.is_ok() && outcome.kind == ScriptOutcome::Kind::kDone) {
    outcome.kind = outcome_of(outcome.failure, place);
  }
  return outcome;
}

Arguments script_keys(const Command& command, Arguments words) {
  if (!command.has(kMovableKeys)) return {};
  const auto count = parse_unsigned(words[2]);
  return count && *count <= words.size() - 3 ? words.subspan(3, *count) : Arguments();
}

void session_script_exists(Session& session, Arguments words, ReplyWriter& reply) {
  reply.array(words.size() - 2);
  for (const std::string_view sha : words.subspan(2))
    reply.integer(session.server().scripts.find(lower(sha)) ? 1 : 0);
}

void session_script_flush(Session& session, Arguments words, ReplyWriter& reply) {
  if (words.size() > 3 ||
      (words.size() == 3 && !is_word(words[2], "sync") && !is_word(words[2], "async"))) {
    return reply.error("ERR SCRIPT FLUSH only support SYNC|ASYNC option");
  }
  session.server().scripts.clear();
  reply.ok();
}

}  // namespace kvhost::resp
