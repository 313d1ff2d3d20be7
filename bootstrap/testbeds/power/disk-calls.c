/* Preloaded into the processes of one machine. disk-calls.ts describes what it does, and sets its variables. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/uio.h>
#include <unistd.h>

static struct {
  int32_t calls_left;
  char held_call[508];
} *shared;
static const char *root, *without_sync, *fails;

__attribute__((constructor)) static void attach(void) {
  root = getenv("DISK_CALLS_ROOT");
  without_sync = getenv("DISK_CALLS_WITHOUT_SYNC");
  fails = getenv("DISK_CALLS_FAILS");
  int file = open(getenv("DISK_CALLS_STATE"), O_RDWR);
  shared = mmap(NULL, sizeof *shared, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
  if (shared == MAP_FAILED) abort();
  close(file);
}

/* The part of the path below the root, or NULL for pipes, sockets and the files of the host. */
static const char *below_root(const char *path) {
  return strncmp(path, root, strlen(root)) == 0 ? path + strlen(root) : NULL;
}

static const char *read_path(int file, char path[PATH_MAX]) {
  char link[32];
  snprintf(link, sizeof link, "/proc/self/fd/%d", file);
  ssize_t length = readlink(link, path, PATH_MAX - 1);
  path[length < 0 ? 0 : length] = 0;
  return path;
}

static int is_armed(void) { return shared && __atomic_load_n(&shared->calls_left, __ATOMIC_SEQ_CST) > 0; }

/* Returns whether the call must fail. */
static int count_path(const char *call, const char *path) {
  if (!is_armed() || !below_root(path) || __atomic_sub_fetch(&shared->calls_left, 1, __ATOMIC_SEQ_CST) != 0) return 0;
  snprintf(shared->held_call, sizeof shared->held_call, "%s %s", call, below_root(path));
  while (!fails) pause();
  errno = EIO;
  return 1;
}

static int count_file(const char *call, int file) {
  char path[PATH_MAX];
  return is_armed() && count_path(call, read_path(file, path));
}

static int skips_sync(int file) {
  char path[PATH_MAX];
  const char *below = without_sync ? below_root(read_path(file, path)) : NULL;
  return below && strstr(below, without_sync);
}

#define WRAP_UNLESS(type, name, parameters, arguments, counted, skipped) \
  type name parameters {                                                 \
    static type(*real) parameters;                                       \
    if (!real) real = dlsym(RTLD_NEXT, #name);                           \
    if (counted) return -1;                                              \
    return skipped ? 0 : real arguments;                                 \
  }
#define WRAP(type, name, parameters, arguments, counted) WRAP_UNLESS(type, name, parameters, arguments, counted, 0)
#define WRAP_SYNC(name) WRAP_UNLESS(int, name, (int file), (file), count_file(#name, file), skips_sync(file))

WRAP_SYNC(fsync)
WRAP_SYNC(fdatasync)
WRAP_SYNC(syncfs)
WRAP(ssize_t, write, (int file, const void *data, size_t size), (file, data, size), count_file("write", file))
WRAP(ssize_t, writev, (int file, const struct iovec *parts, int count), (file, parts, count), count_file("write", file))
WRAP(ssize_t, pwrite64, (int file, const void *data, size_t size, off64_t at), (file, data, size, at), count_file("write", file))
WRAP(int, rename, (const char *from, const char *to), (from, to), count_path("rename to", to))
WRAP(int, renameat2, (int from_at, const char *from, int to_at, const char *to, unsigned flags), (from_at, from, to_at, to, flags),
     count_path("rename to", to))
WRAP(int, link, (const char *from, const char *to), (from, to), count_path("link to", to))
WRAP(int, unlink, (const char *path), (path), count_path("unlink", path))
