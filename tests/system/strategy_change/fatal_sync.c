/* Preloaded into a node, it kills the process after a chosen number of syncs. The file that
 * KVHOST_SYNCS_LEFT names holds that number as an int64, so the count continues across an exec. */
#include <fcntl.h>
#include <signal.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

static int64_t* syncs_left;

__attribute__((constructor)) static void map_counter(void) {
  const char* const path = getenv("KVHOST_SYNCS_LEFT");
  if (path == NULL) abort();
  const int file = open(path, O_RDWR);
  syncs_left = mmap(NULL, sizeof *syncs_left, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
  close(file);
}

static int counted(long result) {
  if (__atomic_sub_fetch(syncs_left, 1, __ATOMIC_SEQ_CST) == 0) kill(getpid(), SIGKILL);
  return (int)result;
}

int fsync(int file) { return counted(syscall(SYS_fsync, file)); }
int fdatasync(int file) { return counted(syscall(SYS_fdatasync, file)); }
