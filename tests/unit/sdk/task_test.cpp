#include "kvhost/task.hpp"

#include <catch2/catch.hpp>
#include <memory>
#include <optional>
#include <stdexcept>

namespace kvhost {
namespace {

struct TaskPause : std::suspend_always {
  void await_suspend(std::coroutine_handle<> handle) const { *waiter = handle; }
  std::coroutine_handle<>* waiter;
};

// Runs two steps, each of which waits until the test resumes it.
struct TwoSteps {
  Task step() {
    ++started;
    const TaskPause pause{{}, &waiter};
    co_await pause;
    co_return answer;
  }
  Task both() {
    KVHOST_CO_TRY(co_await step());
    co_return co_await step();
  }
  Detached run() {
    const auto local = std::make_shared<int>();
    frame = local;
    result = co_await both();
  }

  int started = 0;
  std::coroutine_handle<> waiter;
  Status answer;
  std::optional<Status> result;
  std::weak_ptr<int> frame;
};

Task task_calling(void (*body)()) {
  body();
  co_return {};
}

Detached throw_detached(std::weak_ptr<int>& frame) {
  const auto local = std::make_shared<int>();
  frame = local;
  co_await std::suspend_never();
  throw std::runtime_error("lost");
}

TEST_CASE("task: it starts when it is called, and resumes its caller when it ends") {
  TwoSteps steps;
  steps.run();
  CHECK(steps.started == 1);
  steps.waiter.resume();
  CHECK(steps.started == 2);
  CHECK_FALSE(steps.result.has_value());
  CHECK_FALSE(steps.frame.expired());
  steps.waiter.resume();
  CHECK(steps.result.value().is_ok());
  CHECK(steps.frame.expired());
}

TEST_CASE("task: KVHOST_CO_TRY returns the first error") {
  TwoSteps steps;
  steps.answer = {StatusCode::IO_ERROR, "broken"};
  steps.run();
  steps.waiter.resume();
  CHECK(steps.started == 1);
  CHECK(steps.result.value().code() == StatusCode::IO_ERROR);
}

TEST_CASE("task: an exception becomes the result") {
  const auto code_after = [](void (*body)()) {
    const Task task = task_calling(body);
    REQUIRE(task.await_ready());
    return task.await_resume().code();
  };
  CHECK(code_after([] {}) == StatusCode::OK);
  CHECK(code_after([] { throw std::bad_alloc(); }) == StatusCode::OUT_OF_MEMORY);
  CHECK(code_after([] { throw std::runtime_error("why"); }) == StatusCode::PLUGIN_ERROR);
  CHECK(code_after([] { throw 1; }) == StatusCode::PLUGIN_ERROR);
}

TEST_CASE("task: an exception ends a detached coroutine and destroys its variables") {
  std::weak_ptr<int> frame;
  CHECK_NOTHROW(throw_detached(frame));
  CHECK(frame.expired());
}

}  // namespace
}  // namespace kvhost
