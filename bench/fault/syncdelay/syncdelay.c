/* syncdelay DELAY COMMAND... emulates a network disk: each durable write of the command and its descendants first waits
 * for DELAY. The waits overlap. The command finds DELAY in $ADDED_SYNC_DELAY, for its report.
 *
 * A durable write is fsync, fdatasync, or a positioned write with O_DSYNC, O_SYNC or their RWF flags. Asynchronous I/O is
 * not delayed, and neither is write(2), because intercepting it would slow down every socket.
 *
 * It uses seccomp_unotify(2), because a preloaded library does not see the system calls of Go programs. It is written
 * in C so that no garbage collector or scheduler lengthens a wait. */
#define _GNU_SOURCE
#include <err.h>
#include <fcntl.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <poll.h>
#include <sched.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

enum { SECOND = 1000000000, MAX_WAITING = 4096 };

/* parse_delay returns nanoseconds. */
static int64_t parse_delay(const char *text) {
  char *unit;
  double delay = strtod(text, &unit);
  delay *= !strcmp(unit, "us") ? 1e3 : !strcmp(unit, "ms") ? 1e6 : !strcmp(unit, "s") ? 1e9 : 0;
  if (!(delay >= 1e3 && delay <= 3600e9)) errx(1, "invalid delay \"%s\"; expected 1us to 3600s, such as 2ms", text);
  return delay;
}

#define NOTIFY(call) BPF_JUMP(BPF_JMP | BPF_JEQ, SYS_##call, 0, 1), BPF_STMT(BPF_RET, SECCOMP_RET_USER_NOTIF)

/* intercept returns a descriptor that receives the calls which may be durable writes. */
static int intercept(void) {
  struct sock_filter rules[] = {
      BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
      NOTIFY(fsync), NOTIFY(fdatasync), NOTIFY(pwrite64), NOTIFY(pwritev), NOTIFY(pwritev2),
      BPF_STMT(BPF_RET, SECCOMP_RET_ALLOW)};
  struct sock_fprog filter = {sizeof rules / sizeof *rules, rules};

  /* Without the second flag, each signal would restart a wait, and PostgreSQL and Go send many. */
  int flags = SECCOMP_FILTER_FLAG_NEW_LISTENER | SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV;
  prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0);
  int listener = syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, flags, &filter);
  if (listener < 0) err(1, "cannot intercept system calls, which needs Linux 5.19 and no other interceptor");
  return listener;
}

static bool is_durable(const struct seccomp_notif *call) {
  if (call->data.nr == SYS_fsync || call->data.nr == SYS_fdatasync) return true;
  if (call->data.nr == SYS_pwritev2 && (call->data.args[5] & (RWF_DSYNC | RWF_SYNC))) return true;

  char path[64], info[64] = "";
  snprintf(path, sizeof path, "/proc/%u/fdinfo/%d", call->pid, (int)call->data.args[0]);
  int file = open(path, O_RDONLY);
  if (file < 0) return false; /* the descriptor is invalid, or the caller was killed */

  unsigned flags = 0;
  if (read(file, info, sizeof info - 1) > 0) sscanf(info, "pos: %*d flags: %o", &flags);
  close(file);
  return flags & O_DSYNC; /* O_SYNC includes it */
}

/* resume lets a call proceed. That fails only if its caller was killed. */
static void resume(int listener, uint64_t id) {
  struct seccomp_notif_resp response = {.id = id, .flags = SECCOMP_USER_NOTIF_FLAG_CONTINUE};
  ioctl(listener, SECCOMP_IOCTL_NOTIF_SEND, &response);
}

static int64_t now(void) {
  struct timespec t;
  clock_gettime(CLOCK_MONOTONIC, &t);
  return (int64_t)t.tv_sec * SECOND + t.tv_nsec;
}

/* serve delays calls until the command exits. All wait equally long, so the oldest is always due first. */
static void serve(int listener, int command, int64_t delay) {
  struct waiting { uint64_t id; int64_t due; } ring[MAX_WAITING];
  for (uint64_t head = 0, tail = 0;;) {
    int64_t left = head < tail ? ring[head % MAX_WAITING].due - now() : SECOND;
    if (left <= 0) {
      resume(listener, ring[head++ % MAX_WAITING].id);
      continue;
    }

    struct pollfd events[] = {{command, POLLIN, 0}, {listener, tail - head < MAX_WAITING ? POLLIN : 0, 0}};
    ppoll(events, 2, &(struct timespec){left / SECOND, left % SECOND}, NULL);
    if (events[0].revents) return;

    struct seccomp_notif call = {0};
    if (!(events[1].revents & POLLIN) || ioctl(listener, SECCOMP_IOCTL_NOTIF_RECV, &call) < 0) continue;

    int64_t due = now() + delay;
    if (is_durable(&call)) ring[tail++ % MAX_WAITING] = (struct waiting){call.id, due};
    else resume(listener, call.id);
  }
}

int main(int argc, char **argv) {
  if (argc < 3) errx(1, "usage: syncdelay DELAY COMMAND...");
  int64_t delay = parse_delay(argv[1]);
  int listener = intercept();

  /* The command replaces this process, so signals and the exit code need no forwarding. */
  int command = syscall(SYS_pidfd_open, getpid(), 0);
  pid_t server = command < 0 ? -1 : fork();
  if (server < 0) err(1, "cannot start the process that delays writes");
  if (server == 0) {
    setsid(); /* the command still syncs after Ctrl-C */
    serve(listener, command, delay);
    return 0;
  }

  if (sched_setscheduler(server, SCHED_FIFO, &(struct sched_param){.sched_priority = 2}) < 0) /* above "chrt -r 1" */
    warn("delays may be longer under CPU load, because real-time priority needs root");
  setenv("ADDED_SYNC_DELAY", argv[1], 1);
  execvp(argv[2], argv + 2);
  err(1, "cannot run %s", argv[2]);
}
