// Checks passwords on one thread, so that they take at most one core and the memory of one hash.
//
// A password that has been verified is remembered as a salted digest, and is then accepted inside
// the call. Concurrent logins with the same password share one check. The queue has a limit for
// each user, so guessing one user's password does not lock the other users out.
//
// Threads:   check() on any; start() and stop() on the control thread.
// Lifetime:  borrows the users that it is asked about.
#pragma once

#include <condition_variable>
#include <functional>
#include <list>
#include <map>
#include <mutex>
#include <string>
#include <string_view>
#include <thread>
#include <vector>

#include "secrets.hpp"
#include "users_file.hpp"

namespace kvhost::users {

class PasswordChecker {
 public:
  // Gets OK, UNAUTHENTICATED, OVERLOADED or DRAINING.
  using Done = std::function<void(StatusCode)>;

  PasswordChecker() = default;
  ~PasswordChecker() { stop(); }
  PasswordChecker(const PasswordChecker&) = delete;
  PasswordChecker& operator=(const PasswordChecker&) = delete;

  void start();
  // Returns after every `done` has been called.
  void stop();
  void check(const User& user, std::string_view password, const Done& done);

 private:
  struct Job {
    const User* user;
    std::string password;
    std::string digest;
    std::vector<Done> waiting;
  };
  void run();

  const std::string salt_ = new_token();
  std::mutex mutex_;
  std::condition_variable changed_;
  std::list<Job> jobs_;  // the first one is running
  std::map<const User*, std::string> verified_;
  bool is_stopped_ = true;
  std::thread thread_;
};

}  // namespace kvhost::users
