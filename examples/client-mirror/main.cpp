// Keeps a copy of the keys with a prefix in memory, and prints the copy after each change.
//   mirror ENDPOINT PREFIX
#include <iostream>
#include <kvhost/client/client.hpp>
#include <map>

namespace {

namespace client = kvhost::client;

using Copy = std::map<std::string, std::string>;

void apply_event(const client::Event& event, Copy& copy) {
  if (event.type == kvhost::EventType::kPut) {
    copy[event.key] = event.value;
  } else if (event.type == kvhost::EventType::kDelete) {
    copy.erase(event.key);
  } else {
    copy.erase(copy.lower_bound(event.key), event.end ? copy.lower_bound(*event.end) : copy.end());
  }
}

// The watch opens before the listing, so no change is missed. A change that the listing already
// shows is applied again, and the copy is correct once the watch has caught up.
kvhost::Status mirror(client::Client& node, const client::Range& range) {
  KVHOST_TRY_ASSIGN(client::Watch watch, node.watch(range));
  Copy copy;
  for (std::optional<client::Range> next = range; next;) {
    KVHOST_TRY_ASSIGN(const client::ScanPage page, node.scan(*next));
    for (const client::Entry& row : page.rows) copy[row.key] = row.value;
    next = page.next;
  }
  for (;;) {
    for (const auto& [key, value] : copy) std::cout << key << '=' << value << ' ';
    std::cout << "at version " << watch.version() << '\n' << std::flush;
    KVHOST_TRY_ASSIGN(const auto events, watch.next(std::chrono::hours(1)));
    for (const client::Event& event : events) apply_event(event, copy);
  }
}

}  // namespace

int main(int argc, char** argv) {
  client::ClientOptions options;
  if (argc > 1) options.endpoints = {argv[1]};
  auto node = client::Client::connect(options);
  kvhost::Status status = node.status();
  // After COMPACTED, the copy starts again from a new listing.
  while (status.is_ok() || status.code() == kvhost::StatusCode::COMPACTED) {
    status = mirror(*node, client::Range::with_prefix(argc > 2 ? argv[2] : ""));
  }
  std::cerr << status.to_string() << '\n';
  return 1;
}
