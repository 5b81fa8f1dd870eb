#include "command/unknown_command.hpp"

#include <algorithm>
#include <array>
#include <utility>

#include "wire/quoting.hpp"

namespace kvhost::resp {

std::string unknown_command_error(Arguments words) {
  if (const std::string remark = unsupported_feature(words[0]); !remark.empty()) {
    return "ERR unknown command '" + std::string(words[0]) + "'" + remark;
  }
  std::string text = "ERR unknown command '" + std::string(until_nul(words[0]).substr(0, 128)) +
                     "', with args beginning with: ";
  std::size_t room = 128;
  for (std::size_t i = 1; i < words.size() && room > 0; ++i) {
    const auto shown = until_nul(words[i]).substr(0, room);
    const std::size_t before = text.size();
    text.append("'").append(shown).append("' ");
    room -= std::min(room, text.size() - before);
  }
  return text;
}

std::string unsupported_feature(std::string_view name) {
  constexpr std::array<std::pair<std::string_view, std::string_view>, 8> kFeatures = {
      {{"hashes",
        " hdel hexists hexpire hget hgetall hgetdel hgetex hincrby hincrbyfloat hkeys hlen hmget "
        "hmset hpersist "
        "hpexpire hpttl hrandfield hscan hset hsetex hsetnx hstrlen httl hvals "},
       {"lists",
        " blmove blmpop blpop brpop brpoplpush lindex linsert llen lmove lmpop lpop lpos lpush "
        "lpushx lrange lrem "
        "lset ltrim rpop rpoplpush rpush rpushx sort sort_ro "},
       {"sets",
        " sadd scard sdiff sdiffstore sinter sintercard sinterstore sismember smembers smismember "
        "smove spop "
        "srandmember srem sscan sunion sunionstore "},
       {"sorted sets",
        " bzmpop bzpopmax bzpopmin geoadd geodist geohash geopos georadius georadiusbymember "
        "geosearch "
        "geosearchstore zadd zcard zcount zdiff zdiffstore zincrby zinter zintercard zinterstore "
        "zlexcount "
        "zmpop zmscore zpopmax zpopmin zrandmember zrange zrangebylex zrangebyscore zrangestore "
        "zrank zrem "
        "zremrangebylex zremrangebyrank zremrangebyscore zrevrange zrevrangebylex zrevrangebyscore "
        "zrevrank zscan zscore zunion zunionstore "},
       {"streams",
        " xack xadd xautoclaim xclaim xdel xgroup xinfo xlen xpending xrange xread xreadgroup "
        "xrevrange xsetid xtrim "},
       {"pub/sub",
        " psubscribe publish pubsub punsubscribe spublish ssubscribe subscribe sunsubscribe "
        "unsubscribe "},
       {"HyperLogLogs", " pfadd pfcount pfmerge "},
       {"functions", " fcall fcall_ro "}}};
  if (name.size() > 32 || name.find(' ') != std::string_view::npos) return {};
  const std::string word = ' ' + lower(name) + ' ';
  for (const auto& [feature, commands] : kFeatures) {
    if (commands.find(word) == std::string_view::npos) continue;
    return ": kvhost stores only strings and does not support " + std::string(feature);
  }
  return {};
}

}  // namespace kvhost::resp
