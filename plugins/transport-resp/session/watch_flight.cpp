// WATCH: remembers the versions of keys.
#include <utility>
#include <vector>

#include "session/key_reader.hpp"
#include "session/session_handlers.hpp"

namespace kvhost::resp {

namespace {

// `keys` is valid only until the first wait.
kvhost::Task watch_keys(Session& session, Arguments keys) {
  KeyView view;
  for (const auto key : keys) view.want(session.database(), key);
  // These begin before the read, so that no write falls between the two.
  std::vector<KeyArrivals::Watch> arrivals;
  for (const auto& item : view.items()) {
    arrivals.emplace_back(session.server().arrivals, KeyQueue::hash(item.space, item.key));
  }
  Flight flight(session);
  KeyReader reader(flight, view, {.keeps_values = false, .counts_hits = false});
  while (!reader.is_done()) KVHOST_CO_TRY(reader.accept(co_await reader.read()));
  for (std::size_t i = 0; i < arrivals.size(); ++i) {
    const KeyView::Item& item = view.items()[i];
    if (item.version != 0) arrivals[i] = {};
    session.transaction().watch(item.space, item.key, {item.version, std::move(arrivals[i])});
  }
  co_return {};
}

Detached answer_watch(Session& session, const Command& command, Arguments keys) {
  OwedReply reply(session, command);
  reply.open_slot();
  const Status status = co_await watch_keys(session, keys);
  if (status.is_ok()) {
    reply.rewrite().ok();
  } else {
    reply.rewrite().error(session.server().for_client(status));
  }
  reply.send();
}

}  // namespace

void start_watch(Session& session, const Command& command, Arguments words) {
  answer_watch(session, command, words.subspan(1));
}

}  // namespace kvhost::resp
