#include "json_path.hpp"

namespace kvhost::kvctl {

namespace json = boost::json;

Result<json::value> ask_section(client::Client& node, std::string_view name,
                                std::chrono::milliseconds timeout) {
  client::CallOptions options;
  options.timeout = std::max(timeout, std::chrono::milliseconds(1));
  KVHOST_TRY_ASSIGN(const std::string text, node.info(name, options));
  boost::system::error_code failure;
  json::value value = json::parse(text, failure);
  if (!failure) return value;
  return Status(StatusCode::PROTOCOL_ERROR,
                "the node's response is not valid JSON: " + failure.message());
}

}  // namespace kvhost::kvctl
