/* Preloaded into a node, it imitates ZFS, whose fallocate sets the size but allocates nothing. */
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

int fallocate(int fd, int mode, off_t offset, off_t len) {
  struct stat facts;
  if (fstat(fd, &facts) != 0) return -1;
  return mode == 0 && facts.st_size < offset + len ? ftruncate(fd, offset + len) : 0;
}
