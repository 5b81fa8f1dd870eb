// The parts of the strategy contract that one node shows.
#include <algorithm>
#include <set>
#include <string>

#include "kind_checks.hpp"
#include "single_node.hpp"

namespace kvhost::conformance {
namespace {

// A view or a newer trait accepts the contract. Older strategies must keep passing.
bool start_under_contract(SingleNode& node, const Subject& subject, Report& report) {
  if (!node.start(subject, report)) return false;
  if (node.strategy->view().status().code() == StatusCode::NOT_SUPPORTED) {
    if ((node.traits() & (KVH_TRAIT_PEERS | KVH_TRAIT_ELECTS | KVH_TRAIT_COMMON_BASE)) != 0) {
      report.fail("the strategy has a trait of ABI 1.3, which requires a view");
    } else {
      report.skip("the strategy has no view, so it predates the contract of ABI 1.3");
    }
    return false;
  }
  const Status first = node.propose({"first"})->status();
  return report.expect(first.is_ok(), "the first proposal failed: " + first.to_string());
}

void expect_option_type(const kvh_component& strategy, const std::string& name,
                        const std::set<uint32_t>& types, const char* wanted, Report& report) {
  const kvh_option* const option = find_option(strategy, name);
  report.expect(option == nullptr || types.contains(option->type),
                "the reserved option " + name + " must be " + wanted);
}

void expect_bootstrap_choices(const kvh_option& option, Report& report) {
  std::set<std::string_view> choices;
  for (uint64_t i = 0; i < option.choice_count; ++i)
    choices.insert(detail::to_view(option.choices[i]));
  report.expect(choices == std::set<std::string_view>{"existing", "new"} &&
                    detail::to_view(option.default_value) == "new",
                "the reserved option bootstrap must be a choice of new, the default, and existing");
}

std::string flaw_of_idle_view(const SingleNode& node) {
  const Result<StrategyView> view = node.strategy->view();
  if (!view) return view.error().message();
  const bool may_omit_leader = view->leader.empty() && (node.traits() & KVH_TRAIT_PEERS) == 0;
  if (view->leader != "node1" && !may_omit_leader) return "the leader is not the node's id, node1";
  if (view->membership != KVH_MEMBERSHIP_MEMBER) return "a working node is not shown as a member";
  if (!view->obstacle.empty()) return "a working node has the obstacle: " + view->obstacle;
  if (view->lacks_quorum) return "a working node has lacks_quorum";
  if (view->leader_commit_index == 0U)
    return "leader_commit_index is 0, so the node is never ready";
  if (!view->peers.empty()) return "a single node lists peers; leave out the node itself";
  if (view->last_batch_index > node.machine->applied().index) {
    return "last_batch_index stays above the applied index, so no stop would be clean";
  }
  return {};
}

}  // namespace

void check_traits(const Subject& subject, Report& report) {
  SingleNode node;
  if (!start_under_contract(node, subject, report)) return;
  const auto has = [traits = node.traits()](uint64_t some) { return (traits & some) == some; };
  report.expect(!has(KVH_TRAIT_ELECTS) || has(KVH_TRAIT_PEERS),
                "KVH_TRAIT_ELECTS requires KVH_TRAIT_PEERS");
  report.expect(!has(KVH_TRAIT_HEALS) || has(KVH_TRAIT_PEERS | KVH_TRAIT_OWN_LOG),
                "KVH_TRAIT_HEALS requires KVH_TRAIT_PEERS and KVH_TRAIT_OWN_LOG");
  report.expect(!has(KVH_TRAIT_COMMON_BASE) || has(KVH_TRAIT_PEERS | KVH_TRAIT_OWN_LOG),
                "KVH_TRAIT_COMMON_BASE requires KVH_TRAIT_PEERS and KVH_TRAIT_OWN_LOG");
  if (!has(KVH_TRAIT_PEERS)) {
    report.expect(find_option(node.strategy->component().descriptor(), "peers") == nullptr,
                  "a strategy with the option peers must have KVH_TRAIT_PEERS");
    return;
  }
  report.expect(node.machine->members().has_value(),
                "set_members was not called; a single node passes an empty list");
  node.strategy.reset();
  SingleNode other;
  if (!start_under_contract(other, subject, report)) return;
  const uint64_t incarnation = node.machine->applied().incarnation;
  report.expect(other.machine->applied().incarnation != incarnation,
                "two new clusters have the incarnation " + std::to_string(incarnation) +
                    "; choose 64 random bits");
}

void check_reserved_options(const Subject& subject, Report& report) {
  SingleNode node;
  if (!start_under_contract(node, subject, report)) return;
  const kvh_component& strategy = node.strategy->component().descriptor();
  node.strategy.reset();
  expect_option_type(strategy, "listen", {KVH_OPTION_ADDRESS}, "an address", report);
  expect_option_type(strategy, "address", {KVH_OPTION_ADDRESS, KVH_OPTION_STRING},
                     "a string or an address", report);
  expect_option_type(strategy, "forward", {KVH_OPTION_BOOLEAN}, "a boolean", report);
  if (const kvh_option* const bootstrap = find_option(strategy, "bootstrap")) {
    expect_bootstrap_choices(*bootstrap, report);
  }
  Subject without_files = subject;
  for (const char* const name : {"tls_ca", "tls_cert", "tls_key"}) {
    expect_option_type(strategy, name, {KVH_OPTION_PATH}, "a path", report);
    if (find_option(strategy, name) == nullptr) continue;
    without_files.options[name] = subject.scratch_directory + "/missing.pem";
  }
  if (find_option(strategy, "tls_cert") == nullptr) return;
  // The host takes the option as proof that peers are authenticated.
  Report refusal;
  report.expect(!SingleNode().start(without_files, refusal),
                "the strategy starts although the file in tls_cert does not exist");
}

void check_view(const Subject& subject, Report& report) {
  SingleNode node;
  if (!start_under_contract(node, subject, report)) return;
  for (int i = 0; i < 20 && (node.traits() & KVH_TRAIT_OWN_LOG) != 0; ++i) {
    const uint64_t index = node.propose({std::to_string(i)})->indexes[0];
    const uint64_t shown = node.strategy->view().value_or(StrategyView()).last_batch_index;
    if (shown >= index) continue;
    return report.fail("last_batch_index is " + std::to_string(shown) +
                       ", although a write was acknowledged at index " + std::to_string(index));
  }
  expect_soon([&] { return flaw_of_idle_view(node); }, report);
  node.strategy->component().stop();
  report.expect(node.strategy->view().has_value(), "there is no valid view after stop");
  const kvh_component& descriptor = node.strategy->component().descriptor();
  node.strategy.reset();
  if (auto created = create_subject(subject, descriptor, node.host, report)) {
    report.expect(testing::ReplicationUnderTest(std::move(*created)).view().has_value(),
                  "there is no valid view before attach");
  }
}

void check_strategy_commands(const Subject& subject, Report& report) {
  SingleNode node;
  if (!start_under_contract(node, subject, report)) return;
  for (const std::string name : {"add", "remove", "transfer-leader", "no-such-command"}) {
    const Status status = node.strategy->command(name, "{}").status();
    report.expect(!status.is_ok(), name + " succeeded without the argument \"node\"");
    report.expect(
        status.is_ok() || status.code() == StatusCode::NOT_SUPPORTED || promises_no_effect(status),
        name + " without arguments was not refused, but failed with " + status.to_string());
  }
  for (const std::string name : {"promote", "transfer-leader", "form"}) {
    const auto answer = node.strategy->command(name, R"({"node":"node1","unknown":[]})");
    report.expect(answer ? answer->empty() || answer->starts_with('{')
                         : answer.error().code() != StatusCode::PLUGIN_ERROR,
                  name + " neither answered with a JSON object nor was refused");
  }
  report.expect(node.propose({"last"})->status().is_ok(), "a proposal failed after the commands");
}

void check_replay_log(const Subject& subject, Report& report) {
  SingleNode node;
  if (!start_under_contract(node, subject, report)) return;
  if ((node.traits() & KVH_TRAIT_OWN_LOG) == 0) return report.skip("the engine keeps the log");
  const auto* const table = node.strategy->component().table<kvh_replication>();
  if (!KVH_HAS(table, kvh_replication, replay_log)) {
    return report.fail("KVH_TRAIT_OWN_LOG requires replay_log");
  }
  for (int i = 0; i < 20; ++i) node.propose({std::to_string(i)});
  node.strategy.reset();
  testing::FakeStateMachine recovered;
  kvh_state_machine two_slots{};
  two_slots.size = KVH_SIZE_TO(kvh_state_machine, applied);
  two_slots.self = recovered.table()->self;
  two_slots.apply = recovered.table()->apply;
  two_slots.applied = recovered.table()->applied;
  const auto writes_of = [](const testing::FakeStateMachine& machine) {
    std::vector<std::string> batches = machine.batches();
    std::erase(batches, "");
    return batches;
  };
  // The second round has nothing left to apply.
  for (int round = 0; round < 2; ++round) {
    kvh_error error = detail::make_error();
    const Status replayed =
        detail::read_status(table->replay_log(node.host.node().data_dir,
                                              node.host.journal().table(), &two_slots, &error),
                            &error);
    if (!replayed.is_ok()) return report.fail("replay_log failed: " + replayed.to_string());
  }
  report.expect(writes_of(recovered) == writes_of(*node.machine),
                "replay_log did not apply exactly the acknowledged batches");
  report.expect(recovered.applied().incarnation == node.machine->applied().incarnation,
                "replay_log used another incarnation than the running node");
}

}  // namespace kvhost::conformance
