#!/usr/bin/env bash
# Plants slips against the engine's lock annotations, and expects .ci/run to fail before the tests.
#   lint_locks_test.sh SOURCE_DIR
source "$(dirname "$0")/lint_checkout.sh"
mkdir -p base kvhost/detail
cp "$1"/core/src/base/mutex.hpp base/
cp "$1"/sdk/include/kvhost/detail/{mutex,thread_annotations}.hpp kvhost/detail/
ls base/* kvhost/detail/* >>.ci/lint-exempt
cat >core/pool.hpp <<'END'
#pragma once
#include "base/mutex.hpp"

class Pool {
 public:
  int size() const KVHOST_EXCLUDES(mutex_);
  void grow() {
    const kvhost::engine::MutexLock lock(mutex_);
    grow_locked();
  }

 private:
  void grow_locked() KVHOST_REQUIRES(mutex_) { ++size_; }

  mutable kvhost::engine::Mutex mutex_;
  int size_ KVHOST_GUARDED_BY(mutex_) = 0;
};
END
cat >core/pool.cpp <<'END'
#include "pool.hpp"

int Pool::size() const {
  const kvhost::engine::MutexLock lock(mutex_);
  return size_;
}
END
succeeds .ci/run

sed -i /MutexLock/d core/pool.{hpp,cpp}
fails .ci/run
prints "pool.cpp:.*reading variable 'size_' requires holding mutex.*thread-safety"
prints "pool.hpp:.*calling function 'grow_locked' requires holding mutex.*thread-safety"
prints '^lint: failed: clang-tidy$'
does_not_print 'the tests ran'
