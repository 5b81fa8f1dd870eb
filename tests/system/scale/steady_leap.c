/* Preloaded into a program, this moves its monotonic clock three days ahead as soon as the file
 * that KVHOST_LEAP names exists. With KVHOST_LEAP_IN_SLEEP it waits for the program's next sleep,
 * so that no request in flight times out. */
#include <dlfcn.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

static atomic_bool has_leapt;

static void leap_if_due(void) {
  const char* const path = getenv("KVHOST_LEAP");
  if (path != NULL && access(path, F_OK) == 0) has_leapt = 1;
}

static time_t leap_s(clockid_t clock) {
  if (getenv("KVHOST_LEAP_IN_SLEEP") == NULL) leap_if_due();
  return clock == CLOCK_MONOTONIC && has_leapt ? 3 * 86400 : 0;
}

int nanosleep(const struct timespec* time, struct timespec* rest) {
  leap_if_due();
  return (int)syscall(SYS_nanosleep, time, rest);
}

int clock_gettime(clockid_t clock, struct timespec* now) {
  const int failed = (int)syscall(SYS_clock_gettime, clock, now);
  now->tv_sec += leap_s(clock);
  return failed;
}

/* The kernel's clock has not moved. */
int pthread_cond_clockwait(pthread_cond_t* condition, pthread_mutex_t* mutex, clockid_t clock,
                           const struct timespec* end) {
  int (*wait)(pthread_cond_t*, pthread_mutex_t*, clockid_t, const struct timespec*) = NULL;
  *(void**)&wait = dlsym(RTLD_NEXT, "pthread_cond_clockwait");
  struct timespec real = *end;
  real.tv_sec -= leap_s(clock);
  return wait(condition, mutex, clock, &real);
}
