/*
 * Injects disk faults into one process. Loaded with LD_PRELOAD, this library intercepts calls to the C library and makes
 * them fail, transfer fewer bytes, run slowly or hang, according to a rule. It affects only files below SHIM_FOLDER.
 * RocksDB and the WAL call the C library; Go's own system calls bypass it.
 *
 * The rule lives in the memory-mapped file SHIM_CONTROL, so another process can start and end a fault at any moment by
 * writing to that file (bench/cluster/shim.go has the same layout). The rule survives exec.
 *
 * The file also records how much of each data file has been synced. Killing the process and truncating each file to that
 * size simulates a power loss. Once a rule has failed a file's sync, its synced size never grows again, because the
 * kernel may have dropped the pages that it could not write (fsync(2); Rebello et al., "Can Applications Recover from
 * fsync Failures?", ATC 2020).
 *
 * With SHIM_DISK_MB, the directory seems to be on a disk of that size: statfs reports it, and a file cannot grow beyond
 * the free space. Files that are deleted but still open do not count.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <limits.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/types.h>
#include <sys/vfs.h>
#include <time.h>
#include <unistd.h>

#undef fread_unlocked

enum { OP_READ = 1, OP_WRITE = 2, OP_SYNC = 4, OP_OPEN = 8, OP_ALLOCATE = 16, OP_RENAME = 32 };
enum { FILE_LOG = 1, FILE_TABLE = 2, FILE_MANIFEST = 4, FILE_CURRENT = 8, FILE_OPTIONS = 16, FILE_OTHER = 32 };
enum { FILE_INFO_LOG = 64 }; /* RocksDB's LOG, which for a rule is one of FILE_OTHER */
enum { ACTION_FAIL = 1, ACTION_SHORT = 2, ACTION_SLOW = 3, ACTION_HANG = 4 };
enum { TABLE = 8192, MAX_FDS = 65536, POISON = 1, BLOCK = 4096, MEASURE_EVERY_MS = 50 };

/* How many bytes of a file are synced. poison is set once a rule has failed a sync of the file. */
struct entry {
  uint64_t inode, synced, poison;
};

/* The layout of the control file. Each word has 64 bits, in native byte order.
 * ops is written last when a fault begins, and first when it ends. */
struct control {
  uint64_t ops, files, action, error, micros, every, most, calls, hits, loads, rate, taken, spare[4];
  struct entry table[TABLE];
};

static struct control *control;
static const char *directory;
static uint64_t capacity; /* the size of the simulated disk in bytes; 0 for the real disk */
static uint8_t kinds[MAX_FDS];  /* the kind of each descriptor's file; 0 if it is outside the directory */
static uint8_t broken[MAX_FDS]; /* the descriptor's last write was short, so its next one fails */
static uint8_t synced[MAX_FDS]; /* the descriptor was opened with O_DSYNC */

__attribute__((constructor)) static void attach(void) {
  const char *path = getenv("SHIM_CONTROL");
  directory = getenv("SHIM_FOLDER");
  if (!path || !directory) return;
  const char *megabytes = getenv("SHIM_DISK_MB");
  capacity = megabytes ? strtoull(megabytes, NULL, 10) << 20 : 0;
  int fd = open(path, O_RDWR | O_CLOEXEC);
  if (fd < 0) return;
  void *map = mmap(NULL, sizeof(struct control), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
  close(fd);
  if (map != MAP_FAILED) {
    control = map;
    __atomic_fetch_add(&control->loads, 1, __ATOMIC_SEQ_CST); /* counts the processes that loaded this library */
  }
}

static int kindOf(const char *path) {
  size_t n = strlen(directory);
  if (strncmp(path, directory, n) != 0 || (path[n] != '/' && path[n] != 0)) return 0;
  const char *name = strrchr(path, '/') + 1;
  size_t length = strlen(name);
  if (length > 4 && strcmp(name + length - 4, ".wal") == 0) return FILE_LOG;
  if (length > 4 && strcmp(name + length - 4, ".sst") == 0) return FILE_TABLE;
  if (strncmp(name, "MANIFEST-", 9) == 0) return FILE_MANIFEST;
  if (strcmp(name, "CURRENT") == 0) return FILE_CURRENT;
  if (strncmp(name, "OPTIONS-", 8) == 0) return FILE_OPTIONS;
  return strcmp(name, "LOG") == 0 ? FILE_OTHER | FILE_INFO_LOG : FILE_OTHER;
}

static int kindAt(int fd) { return control && fd >= 0 && fd < MAX_FDS ? kinds[fd] : 0; }

/* Applies the rule to a call. Returns the action to take, or 0 to proceed; slow and hanging calls wait here first. */
static int applyRule(int op, int kind) {
  if (!control || !kind) return 0;
  if (!(__atomic_load_n(&control->ops, __ATOMIC_SEQ_CST) & op) || !(control->files & kind)) return 0;

  uint64_t call = __atomic_fetch_add(&control->calls, 1, __ATOMIC_SEQ_CST), every = control->every;
  if (every > 1 && call % every != every - 1) return 0;
  if (control->most && __atomic_load_n(&control->hits, __ATOMIC_SEQ_CST) >= control->most) return 0;
  __atomic_fetch_add(&control->hits, 1, __ATOMIC_SEQ_CST);

  struct timespec pause = {control->micros / 1000000, (control->micros % 1000000) * 1000};
  switch (control->action) {
    case ACTION_SLOW:
      nanosleep(&pause, NULL);
      return 0;
    case ACTION_HANG:
      pause.tv_sec = 0;
      pause.tv_nsec = 2000000;
      while ((__atomic_load_n(&control->ops, __ATOMIC_SEQ_CST) & op) && control->action == ACTION_HANG)
        nanosleep(&pause, NULL);
      return 0;
  }
  if (control->action == ACTION_FAIL) errno = (int)control->error;
  return (int)control->action;
}

/* Returns a file's entry in the table, creating it if necessary. Returns NULL if the table is full. */
static struct entry *entryOf(uint64_t inode) {
  for (uint64_t i = 0; i < TABLE; i++) {
    struct entry *e = &control->table[(inode + i) % TABLE];
    uint64_t found = __atomic_load_n(&e->inode, __ATOMIC_SEQ_CST);
    if (found == 0 && __atomic_compare_exchange_n(&e->inode, &found, inode, 0, __ATOMIC_SEQ_CST, __ATOMIC_SEQ_CST))
      return e;
    if (found == inode) return e;
  }
  return NULL;
}

static void trackOpen(int fd, int kind, int flags) {
  if (fd < 0 || fd >= MAX_FDS) return;
  kinds[fd] = (uint8_t)kind;
  broken[fd] = 0;
  synced[fd] = (flags & O_DSYNC) != 0;

  struct stat now;
  /* Reset the entry of an empty file, because a new file may reuse the inode of a deleted one. */
  if (kind && fstat(fd, &now) == 0 && S_ISREG(now.st_mode) && now.st_size == 0) {
    struct entry *e = entryOf(now.st_ino);
    if (e) e->synced = 0, e->poison = 0;
  }
}

#define NEXT(type, name, ...) \
  static type (*next)(__VA_ARGS__); \
  if (!next) next = (type(*)(__VA_ARGS__))dlsym(RTLD_NEXT, name)

static int openAny(const char *path, int flags, mode_t mode, int (*next)(const char *, int, ...)) {
  int kind = control ? kindOf(path) : 0;
  if (applyRule(OP_OPEN, kind)) return -1;
  if ((flags & O_CREAT) && applyRule(OP_ALLOCATE, kind)) return -1;
  int fd = next(path, flags, mode);
  if (control) trackOpen(fd, kind, flags);
  return fd;
}

static mode_t modeOf(int flags, va_list more) { return flags & (O_CREAT | O_TMPFILE) ? va_arg(more, mode_t) : 0; }

int open(const char *path, int flags, ...) {
  NEXT(int, "open", const char *, int, ...);
  va_list more;
  va_start(more, flags);
  mode_t mode = modeOf(flags, more);
  va_end(more);
  return openAny(path, flags, mode, next);
}

int open64(const char *path, int flags, ...) {
  NEXT(int, "open64", const char *, int, ...);
  va_list more;
  va_start(more, flags);
  mode_t mode = modeOf(flags, more);
  va_end(more);
  return openAny(path, flags, mode, next);
}

int openat(int at, const char *path, int flags, ...) {
  NEXT(int, "openat", int, const char *, int, ...);
  va_list more;
  va_start(more, flags);
  mode_t mode = modeOf(flags, more);
  va_end(more);
  int kind = control && path[0] == '/' ? kindOf(path) : 0;
  if (applyRule(OP_OPEN, kind) || ((flags & O_CREAT) && applyRule(OP_ALLOCATE, kind))) return -1;
  int fd = next(at, path, flags, mode);
  if (control) trackOpen(fd, kind, flags);
  return fd;
}

FILE *fopen(const char *path, const char *how) {
  NEXT(FILE *, "fopen", const char *, const char *);
  int kind = control ? kindOf(path) : 0;
  if (applyRule(OP_OPEN, kind)) return NULL;
  FILE *file = next(path, how);
  if (control && file) trackOpen(fileno(file), kind, 0);
  return file;
}

int close(int fd) {
  NEXT(int, "close", int);
  if (fd >= 0 && fd < MAX_FDS) kinds[fd] = 0;
  return next(fd);
}

/* The C library closes a stream's descriptor internally, bypassing close above. */
int fclose(FILE *file) {
  NEXT(int, "fclose", FILE *);
  int fd = fileno(file);
  if (fd >= 0 && fd < MAX_FDS) kinds[fd] = 0;
  return next(file);
}

ssize_t read(int fd, void *to, size_t n) {
  NEXT(ssize_t, "read", int, void *, size_t);
  int action = applyRule(OP_READ, kindAt(fd));
  return action == ACTION_FAIL ? -1 : next(fd, to, action == ACTION_SHORT ? n / 2 : n);
}

ssize_t pread(int fd, void *to, size_t n, off_t at) {
  NEXT(ssize_t, "pread", int, void *, size_t, off_t);
  int action = applyRule(OP_READ, kindAt(fd));
  return action == ACTION_FAIL ? -1 : next(fd, to, action == ACTION_SHORT ? n / 2 : n, at);
}

ssize_t pread64(int fd, void *to, size_t n, off64_t at) { return pread(fd, to, n, at); }

/* RocksDB reads logs, MANIFEST and CURRENT through streams, and uses feof to tell an error from end of file. */
size_t(fread_unlocked)(void *to, size_t size, size_t n, FILE *file) {
  NEXT(size_t, "fread_unlocked", void *, size_t, size_t, FILE *);
  return applyRule(OP_READ, kindAt(fileno(file))) == ACTION_FAIL ? 0 : next(to, size, n, file);
}

static uint64_t used, measuredAt; /* the bytes in the directory, and when it was last walked, in ms */
static __thread uint64_t walked;

/* FUSE, as in a rootless container, reports no blocks for a file that was just written. */
static uint64_t bytesOf(const struct stat *file) { return file->st_blocks ? file->st_blocks * 512 : file->st_size; }

static int addFile(const char *path, const struct stat *file, int type, struct FTW *at) {
  if (type == FTW_F) walked += bytesOf(file);
  return 0;
}

/* Returns the free bytes of the simulated disk. Walking the directory also finds deletions, and what Go wrote. */
static uint64_t freeBytes(void) {
  struct timespec clock;
  clock_gettime(CLOCK_MONOTONIC, &clock);
  uint64_t now = clock.tv_sec * 1000 + clock.tv_nsec / 1000000;
  if (now >= __atomic_load_n(&measuredAt, __ATOMIC_SEQ_CST) + MEASURE_EVERY_MS) {
    int before = errno;
    walked = 0;
    nftw(directory, addFile, 8, FTW_PHYS);
    errno = before;
    __atomic_store_n(&used, walked, __ATOMIC_SEQ_CST);
    __atomic_store_n(&measuredAt, now, __ATOMIC_SEQ_CST);
  }
  uint64_t all = __atomic_load_n(&used, __ATOMIC_SEQ_CST) + __atomic_load_n(&control->taken, __ATOMIC_SEQ_CST);
  return all < capacity ? capacity - all : 0;
}

/* Takes the space that a file needs for n bytes at an offset, where -1 means its end. Returns 0 and sets errno if there
 * is too little. OPTIONS and LOG are exempt, because RocksDB aborts the process if it cannot write them. */
static int takeSpace(int fd, off_t at, size_t n) {
  struct stat file;
  int kind = kindAt(fd);
  if (!capacity || !kind || kind & (FILE_OPTIONS | FILE_INFO_LOG) || fstat(fd, &file) != 0) return 1;
  uint64_t end = ((at < 0 ? file.st_size : at) + n + BLOCK - 1) / BLOCK * BLOCK, has = bytesOf(&file);
  if (end <= has) return 1;
  if (end - has > freeBytes()) {
    errno = ENOSPC;
    return 0;
  }
  __atomic_fetch_add(&used, end - has, __ATOMIC_SEQ_CST);
  return 1;
}

int statfs64(const char *path, struct statfs64 *disk) {
  NEXT(int, "statfs64", const char *, struct statfs64 *);
  int result = next(path, disk);
  if (result == 0 && control && capacity && kindOf(path)) {
    disk->f_frsize = BLOCK;
    disk->f_blocks = capacity / BLOCK;
    disk->f_bfree = disk->f_bavail = freeBytes() / BLOCK;
  }
  return result;
}

/* Delays a write of n bytes to match the rule's rate limit. */
static void throttle(int fd, size_t n) {
  uint64_t rate = control->rate;
  if (!(__atomic_load_n(&control->ops, __ATOMIC_SEQ_CST) & OP_WRITE) || !(control->files & kinds[fd]) || !rate) return;
  struct timespec pause = {n / rate, n % rate * 1000000000 / rate};
  nanosleep(&pause, NULL);
}

/* Returns how many of n bytes to write, or -1 for an error. A short write transfers half, and the next write to the same
 * descriptor fails. */
static ssize_t writeLength(int fd, off_t at, size_t n) {
  int kind = kindAt(fd);
  if (!kind) return (ssize_t)n;
  if (broken[fd]) {
    broken[fd] = 0;
    errno = (int)control->error;
    return -1;
  }
  int action = applyRule(OP_WRITE, kind);
  if (action == ACTION_FAIL || !takeSpace(fd, at, n)) return -1;
  if (action == ACTION_SHORT && n > 1) {
    broken[fd] = 1;
    return (ssize_t)(n / 2);
  }
  return (ssize_t)n;
}

ssize_t write(int fd, const void *from, size_t n) {
  NEXT(ssize_t, "write", int, const void *, size_t);
  ssize_t some = writeLength(fd, -1, n);
  return some < 0 ? -1 : next(fd, from, (size_t)some);
}

/* An O_DSYNC write also counts as a sync. While that sync is delayed only the first blocks are on disk, so killing the
 * process leaves a torn write. Short writes end at a block boundary, as direct I/O requires. */
ssize_t pwrite(int fd, const void *from, size_t n, off_t at) {
  NEXT(ssize_t, "pwrite", int, const void *, size_t, off_t);
  ssize_t some = writeLength(fd, at, n);
  if (some < 0) return -1;
  if (fd < 0 || fd >= MAX_FDS || !kinds[fd] || !synced[fd]) return next(fd, from, (size_t)some, at);
  throttle(fd, (size_t)some);
  if ((size_t)some < n && (some = some / BLOCK * BLOCK) == 0) { /* less than one block is left */
    broken[fd] = 0;
    errno = (int)control->error;
    return -1;
  }
  if (__atomic_load_n(&control->ops, __ATOMIC_SEQ_CST) & OP_SYNC) {
    size_t half = n / 2 / BLOCK * BLOCK;
    if (half && next(fd, from, half, at) != (ssize_t)half) return -1;
    if (applyRule(OP_SYNC, kinds[fd])) return -1;
  }
  return next(fd, from, (size_t)some, at);
}

ssize_t pwrite64(int fd, const void *from, size_t n, off64_t at) { return pwrite(fd, from, n, at); }

/* After a successful sync, everything written before it began is durable. */
static int syncFile(int fd, int (*next)(int)) {
  struct stat before;
  int kind = kindAt(fd), known = kind && fstat(fd, &before) == 0 && S_ISREG(before.st_mode);
  struct entry *e = known ? entryOf(before.st_ino) : NULL;
  if (applyRule(OP_SYNC, kind)) {
    if (e) e->poison = POISON;
    return -1;
  }
  int result = next(fd);
  if (result == 0 && e && !e->poison && e->synced < (uint64_t)before.st_size) e->synced = (uint64_t)before.st_size;
  return result;
}

int fsync(int fd) {
  NEXT(int, "fsync", int);
  return syncFile(fd, next);
}

int fdatasync(int fd) {
  NEXT(int, "fdatasync", int);
  return syncFile(fd, next);
}

/* This call makes nothing durable (sync_file_range(2)), so it does not advance the synced size. A call without flags is
 * exempt from the rule, because RocksDB probes for support with such a call, and aborts if it fails. */
int sync_file_range(int fd, off64_t at, off64_t n, unsigned int flags) {
  NEXT(int, "sync_file_range", int, off64_t, off64_t, unsigned int);
  return flags && applyRule(OP_SYNC, kindAt(fd)) ? -1 : next(fd, at, n, flags);
}

int fallocate(int fd, int mode, off_t at, off_t n) {
  NEXT(int, "fallocate", int, int, off_t, off_t);
  if (applyRule(OP_ALLOCATE, kindAt(fd))) return -1;
  return mode & FALLOC_FL_PUNCH_HOLE || takeSpace(fd, at, n) ? next(fd, mode, at, n) : -1;
}

int fallocate64(int fd, int mode, off64_t at, off64_t n) { return fallocate(fd, mode, at, n); }

int posix_fallocate(int fd, off_t at, off_t n) {
  NEXT(int, "posix_fallocate", int, off_t, off_t);
  if (applyRule(OP_ALLOCATE, kindAt(fd))) return (int)control->error;
  return takeSpace(fd, at, n) ? next(fd, at, n) : ENOSPC;
}

int rename(const char *from, const char *to) {
  NEXT(int, "rename", const char *, const char *);
  return control && applyRule(OP_RENAME, kindOf(to)) ? -1 : next(from, to);
}
