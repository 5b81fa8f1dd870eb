#include "node/service_commands.hpp"

#include <algorithm>
#include <boost/json.hpp>

#include "config/did_you_mean.hpp"
#include "kvhost/abi/service.h"
#include "kvhost/detail/boundary.hpp"
#include "plugin/component_config.hpp"
#include "plugin/plugin_words.hpp"
#include "support/line_text.hpp"

namespace kvhost::host {
namespace {

namespace json = boost::json;

// Keeps a service from being stopped while one of its commands runs.
class RunningCommand {
 public:
  explicit RunningCommand(Part& part) : service(part) {
    const std::lock_guard lock(service.commands_mutex);
    ++service.running_commands;
  }
  ~RunningCommand() {
    const std::lock_guard lock(service.commands_mutex);
    --service.running_commands;
    service.command_ended.notify_all();
  }
  RunningCommand(const RunningCommand&) = delete;
  RunningCommand& operator=(const RunningCommand&) = delete;

  Part& service;
};

json::value plugin_text(std::string_view text) { return json::parse(support::json_string(text)); }

json::object describe_service(const LoadedComponent& service) {
  json::array commands;
  for (const ServiceCommandSchema& command : service.commands) {
    json::array arguments;
    for (const OptionSchema& argument : command.arguments) {
      arguments.push_back(json::object{{"name", argument.path},
                                       {"expected", plugin_text(argument.expected())},
                                       {"required", argument.required},
                                       {"default", plugin_text(argument.default_text)},
                                       {"help", plugin_text(argument.doc)}});
    }
    commands.push_back(json::object{{"name", command.name},
                                    {"help", plugin_text(command.help)},
                                    {"arguments", std::move(arguments)}});
  }
  return {{"name", service.name},
          {"help", plugin_text(service.doc)},
          {"commands", std::move(commands)}};
}

// Scalars count as text from a command line, so "10" and 10 are the same integer.
ConfigValue config_value_of(const json::value& given) {
  ConfigValue value;
  value.place.command_line = true;
  if (const json::object* const object = given.if_object()) {
    for (const auto& [key, member] : *object) value.set(key, value.place, config_value_of(member));
  } else if (const json::array* const array = given.if_array()) {
    value.type = ConfigType::kArray;
    for (const json::value& item : *array) value.items.push_back(config_value_of(item));
  } else {
    value.type = given.is_int64() ? ConfigType::kInteger : ConfigType::kString;
    value.integer = given.is_int64() ? given.get_int64() : 0;
    value.text = given.is_string() ? std::string(given.get_string()) : json::serialize(given);
  }
  return value;
}

Status invalid_arguments(const Diagnostics& diagnostics) {
  std::string text;
  for (const Diagnostic& item : diagnostics.items()) {
    text.append(text.empty() ? "" : " ").append(item.text);
  }
  return {StatusCode::INVALID_ARGUMENT, text};
}

Result<std::string> run_service_command(const Part& service, const ServiceCommandSchema& command,
                                        std::string_view text, const std::string& base_directory) {
  const std::string name = "service " + service.plan.component.name + " " + command.name;
  boost::system::error_code failure;
  const json::value arguments = json::parse(text.empty() ? "{}" : text, failure);
  if (failure || !arguments.is_object()) {
    return Status(StatusCode::INVALID_ARGUMENT, name + ": the arguments must be a JSON object");
  }
  // The form { file = … } of a secret would let a client read the node's files.
  Schema schema = command.arguments;
  for (OptionSchema& argument : schema) argument.secret = false;
  const ConfigValue given = config_value_of(arguments);
  const ValueContext context{name + ": argument", base_directory, base_directory};
  Diagnostics diagnostics;
  const OptionValues values = validate_options(schema, &given, context, {}, diagnostics);
  if (!diagnostics.empty()) return invalid_arguments(diagnostics);

  ComponentConfig config(values, context, diagnostics);
  std::string answer;
  kvh_error error = detail::make_error();
  const int32_t code = service.instance->table<kvh_service>()->run(
      service.instance->self(), detail::to_bytes(command.name), config.table(),
      detail::string_sink(answer), &error);
  if (!diagnostics.empty()) return invalid_arguments(diagnostics);
  const Status own = plugin_words(code, &error);
  const Status status = own.with_context(name).with(KVH_DETAIL_CAUSE, own.message());
  if (status.code() == StatusCode::PLUGIN_ERROR) service.instance->calls()->tell_fault(status);
  KVHOST_TRY(status);
  if (answer.empty()) return std::string("{}");
  if (json::parse(answer, failure).is_object()) return answer;
  const Status invalid(
      StatusCode::PLUGIN_ERROR,
      name + ": the command ran, but its answer is not a JSON object; this is a bug in the plugin");
  service.instance->calls()->tell_fault(invalid);
  return invalid;
}

}  // namespace

Result<std::string> call_service(const RunningParts& parts, std::string_view path,
                                 std::string_view arguments, const std::string& base_directory) {
  const std::string_view name = path.substr(0, path.find('/'));
  const std::string_view command_name = path.substr(std::min(path.size(), name.size() + 1));
  std::vector<std::string> known;
  json::array described;
  std::optional<RunningCommand> running;
  parts.for_each(KVH_KIND_SERVICE, [&](Part& service) {
    known.push_back(service.plan.component.name);
    if (known.back() == name) running.emplace(service);
    if (command_name.empty() && (name.empty() || known.back() == name)) {
      described.push_back(describe_service(service.plan.component));
    }
  });
  if (!running && !path.empty()) {
    return Status(StatusCode::UNKNOWN_ROUTE,
                  "this node runs no service named \"" + support::printable(name.substr(0, 100)) +
                      (known.empty() ? "\"; add a [[service]] section to its configuration"
                                     : "\"; it runs " + quoted_list(known)));
  }
  if (command_name.empty())
    return json::serialize(json::object{{"services", std::move(described)}});
  known.clear();
  for (const ServiceCommandSchema& command : running->service.plan.component.commands) {
    if (command.name == command_name) {
      return run_service_command(running->service, command, arguments, base_directory);
    }
    known.push_back(command.name);
  }
  return Status(StatusCode::UNKNOWN_ROUTE,
                "the service " + std::string(name) + " has no command \"" +
                    support::printable(command_name.substr(0, 100)) +
                    (known.empty() ? "\"" : "\"; it has " + quoted_list(known)));
}

}  // namespace kvhost::host
