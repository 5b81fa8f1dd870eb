#include "password_checker.hpp"

#include <pthread.h>

#include <algorithm>
#include <utility>

#include "kvhost/authenticator.hpp"

namespace kvhost::users {
namespace {

// The last job waits about three seconds, which is within the default request timeout.
constexpr std::size_t kMostJobs = 32;
constexpr std::ptrdiff_t kMostJobsOfUser = 4;

}  // namespace

void PasswordChecker::start() {
  const std::lock_guard lock(mutex_);
  thread_ = std::thread([this] { run(); });
  is_stopped_ = false;
}

void PasswordChecker::stop() {
  {
    const std::lock_guard lock(mutex_);
    is_stopped_ = true;
  }
  changed_.notify_all();
  if (thread_.joinable()) thread_.join();
}

void PasswordChecker::check(const User& user, std::string_view password, const Done& done) {
  std::string digest = sha256(salt_ + std::string(password));
  std::unique_lock lock(mutex_);
  const auto answer = [&](StatusCode code) {
    lock.unlock();
    done(code);
  };
  if (is_stopped_) return answer(StatusCode::DRAINING);
  if (const auto known = verified_.find(&user);
      known != verified_.end() && equal_secrets(known->second, digest)) {
    return answer(StatusCode::OK);
  }
  for (Job& job : jobs_) {
    if (job.user == &user && equal_secrets(job.digest, digest)) return job.waiting.push_back(done);
  }
  if (jobs_.size() >= kMostJobs ||
      std::ranges::count(jobs_, &user, &Job::user) >= kMostJobsOfUser) {
    return answer(StatusCode::OVERLOADED);
  }
  jobs_.push_back({&user, std::string(password), std::move(digest), {done}});
  changed_.notify_all();
}

void PasswordChecker::run() {
  ::pthread_setname_np(::pthread_self(), "kvh-passwords");
  std::unique_lock lock(mutex_);
  for (;;) {
    changed_.wait(lock, [this] { return is_stopped_ || !jobs_.empty(); });
    if (jobs_.empty()) return;
    Job& job = jobs_.front();
    StatusCode code = StatusCode::DRAINING;
    if (!is_stopped_) {
      lock.unlock();
      const bool matches = matches_password(job.user->password_argon2id, job.password);
      code = matches ? StatusCode::OK : StatusCode::UNAUTHENTICATED;
      lock.lock();
      if (matches) detail::swallowed([&] { verified_[job.user] = job.digest; });
    }
    const std::vector<Done> waiting = std::move(job.waiting);
    jobs_.pop_front();
    lock.unlock();
    for (const Done& done : waiting) detail::swallowed([&] { done(code); });
    lock.lock();
  }
}

}  // namespace kvhost::users
