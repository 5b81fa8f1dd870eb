// POST /v1/batch: {"if":[…],"ops":[…]} → {"version","results":[…]}.
#include <string>
#include <string_view>
#include <vector>

#include "api/handlers.hpp"
#include "document/batch.hpp"
#include "document/json_body.hpp"
#include "session/store_call.hpp"

namespace kvhost::http {
namespace {

std::string results_text(const std::vector<uint32_t>& types, const WriteReply& reply) {
  boost::json::object answer{{"version", reply.version}};
  boost::json::array& results = answer["results"].emplace_array();
  for (std::size_t i = 0; i < types.size() && i < reply.items.size(); ++i) {
    const kvh_op_result& item = reply.items[i];
    boost::json::object result;
    if (types[i] == KVH_OP_DELETE) result["deleted"] = item.existed != 0;
    if (types[i] == KVH_OP_EXPIRE) result["existed"] = item.existed != 0;
    if (types[i] == KVH_OP_INCREMENT) result["value"] = item.number;
    result["version"] = item.version;
    results.push_back(std::move(result));
  }
  return boost::json::serialize(answer);
}

ProblemExtras failed_conditions(const WriteReply& reply) {
  ProblemExtras extras;
  boost::json::array& list = extras.members["failed"].emplace_array();
  for (const auto& failed : reply.failed) {
    list.push_back(
        boost::json::object{{"index", failed.index}, {"version", failed.current_version}});
  }
  return extras;
}

}  // namespace

void apply_batch(const ExchangePtr& exchange) {
  auto json = JsonBody::parse(exchange->request().body());
  if (!json) return exchange->fail(json.error());
  const Result<WriteRequest> write = read_batch(*json);
  if (!write) return exchange->fail(write.error());
  if (write->ops().empty() && write->conditions().empty()) {
    return exchange->fail({StatusCode::INVALID_ARGUMENT,
                           "the batch is empty; give at least one operation in \"ops\""});
  }
  std::vector<uint32_t> types;
  for (const kvh_op& op : write->ops()) types.push_back(op.type);
  store_write(exchange, *write,
              [types = std::move(types)](const ExchangePtr& done, Status status, WriteReply reply) {
                if (status.code() == StatusCode::CONDITION_FAILED) {
                  return done->fail(status, failed_conditions(reply));
                }
                if (!status.is_ok()) return done->fail(status);
                Response response;
                response.body = results_text(types, reply);
                done->name_shard(response);
                done->respond(std::move(response));
              });
}

}  // namespace kvhost::http
