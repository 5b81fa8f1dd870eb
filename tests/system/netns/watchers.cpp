#include "watchers.hpp"

#include <poll.h>

namespace kvhost::testing {

void Watchers::start() {
  for (int node = 0; node < nodes_.count(); ++node)
    threads_.emplace_back([this, node] { run(node); });
}

void Watchers::note_attempt(const Write& write) {
  const std::lock_guard lock(mutex_);
  attempts_.insert(write);
}

void Watchers::note_acknowledged(const Write& write, uint64_t version) {
  const std::lock_guard lock(mutex_);
  if (history_.emplace(version, write).second) return;
  violation_ = "two writes were acknowledged with version " + std::to_string(version);
}

void Watchers::note_stretch(Stretch stretch) {
  const std::lock_guard lock(mutex_);
  stretches_.push_back(std::move(stretch));
}

bool Watchers::is_over(uint64_t version) const {
  return version >= last_version_ || std::chrono::steady_clock::now() > limit_.load();
}

void Watchers::run(int home) {
  client::ClientOptions options;
  options.endpoints.clear();
  for (int i = 0; i < nodes_.count(); ++i)
    options.endpoints.push_back(nodes_.endpoint((home + i) % nodes_.count()));
  options.connect_timeout = options.request_timeout = std::chrono::seconds(1);
  for (uint64_t version = 0; !is_over(version); ::poll(nullptr, 0, 50)) {
    auto client = client::Client::connect(options);
    if (!client) continue;
    auto watch = client->watch({});
    if (!watch) continue;
    follow(*watch);
    version = watch->version();
  }
}

void Watchers::follow(client::Watch& watch) {
  Stretch stretch{watch.version(), watch.version(), {}};
  std::string violation;
  Status status;
  while (status.is_ok() && !is_over(stretch.to)) {
    const auto events = watch.next(std::chrono::milliseconds(100));
    status = events.status();
    for (const client::Event& event : events.value_or(std::vector<client::Event>())) {
      if (event.version <= stretch.to)
        violation = "a watch went back to version " + std::to_string(event.version);
      stretch.to = event.version;
      // The test writes these keys itself, to see when the cluster is available.
      if (event.key.starts_with("alive")) continue;
      stretch.events[event.version] = {
          event.key, event.type == EventType::kPut ? std::optional(event.value) : std::nullopt};
    }
    stretch.to = watch.version();
  }
  if (status.code() != StatusCode::COMPACTED && stretch.to < last_version_) {
    violation =
        "a watch stopped at version " + std::to_string(stretch.to) + ": " + status.to_string();
  }
  const std::lock_guard lock(mutex_);
  stretches_.push_back(std::move(stretch));
  if (!violation.empty()) violation_ = violation;
}

void Watchers::join(uint64_t last_version) {
  limit_ = std::chrono::steady_clock::now() + std::chrono::seconds(40);
  last_version_ = last_version;
  for (std::thread& thread : std::exchange(threads_, {})) thread.join();
}

std::string Watchers::finish() {
  join(history_.empty() ? 0 : history_.rbegin()->first);
  // A write without an acknowledgement belongs to the history once any watcher has seen it.
  for (const Stretch& stretch : stretches_) {
    for (const auto& [version, write] : stretch.events) {
      if (!attempts_.contains(write))
        return "nobody wrote the event of version " + std::to_string(version);
      history_.emplace(version, write);
    }
  }
  for (const Stretch& stretch : stretches_) {
    for (auto write = history_.upper_bound(stretch.from); write != history_.upper_bound(stretch.to);
         ++write) {
      const auto event = stretch.events.find(write->first);
      if (event != stretch.events.end() && event->second == write->second) continue;
      return "a watch missed or changed the write of version " + std::to_string(write->first);
    }
  }
  return violation_;
}

std::size_t Watchers::events() const {
  std::size_t count = 0;
  for (const Stretch& stretch : stretches_) count += stretch.events.size();
  return count;
}

}  // namespace kvhost::testing
