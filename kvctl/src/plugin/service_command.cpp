// service: lists the node's services and runs their commands.
#include "json_path.hpp"
#include "plugin/commands.hpp"

namespace kvhost::kvctl {
namespace {

void describe_services(Invocation& call, const boost::json::value& answer) {
  std::ostream& out = call.streams.out;
  if (array_at(answer, {"services"}).empty()) {
    out << "this node runs no services; add a [[service]] section to its configuration\n";
  }
  for (const auto& service : array_at(answer, {"services"})) {
    out << text_at(service, {"name"}) << ": " << text_at(service, {"help"}) << '\n';
    for (const auto& command : array_at(service, {"commands"})) {
      out << "  " << text_at(command, {"name"}) << ": " << text_at(command, {"help"}) << '\n';
      for (const auto& argument : array_at(command, {"arguments"})) {
        const std::string fallback = text_at(argument, {"default"});
        out << "    " << text_at(argument, {"name"}) << "=VALUE: " << text_at(argument, {"help"})
            << " (" << text_at(argument, {"expected"});
        if (text_at(argument, {"required"}) == "true") out << "; required";
        if (!fallback.empty()) out << "; default: " << fallback;
        out << ")\n";
      }
    }
  }
}

}  // namespace

Status run_service(Invocation& call) {
  std::string command = "service";
  boost::json::object arguments;
  for (std::size_t i = 0; i < call.arguments.size(); ++i) {
    const std::string& word = call.arguments[i];
    const std::size_t equals = word.find('=');
    if (i < 2) {
      (command += '/') += word;
    } else if (equals == std::string::npos || equals == 0) {
      return call.usage("service: expected ARGUMENT=VALUE, found \"" + word + "\"");
    } else if (!arguments.emplace(word.substr(0, equals), word.substr(equals + 1)).second) {
      return call.usage("service: the argument " + word.substr(0, equals) + " is given twice");
    }
  }
  KVHOST_TRY_ASSIGN(const boost::json::value answer, call.run_on_node(command, arguments));
  if (call.arguments.size() < 2 && call.format != Format::kJson) {
    describe_services(call, answer);
  } else if (call.format == Format::kText && answer.get_object().empty()) {
    call.streams.out << "OK\n";
  } else {
    call.show(answer);
  }
  return {};
}

}  // namespace kvhost::kvctl
