// RocksDB's own rate limiter counts bytes, whose cost varies severalfold, and its C interface cannot change the rate.
// This one counts CPU time. It does not call Go, because a busy scheduler would then delay every compaction.

#include <time.h>

#include <algorithm>
#include <atomic>
#include <memory>
#include <thread>

#include <rocksdb/c.h>
#include <rocksdb/rate_limiter.h>

using rocksdb::Env;

// As in RocksDB's db/c.cc.
struct rocksdb_ratelimiter_t {
  std::shared_ptr<rocksdb::RateLimiter> rep;
};

struct pauses : rocksdb::RateLimiter {
  static constexpr int64_t min_step = 2e6, max_step = 20e6;  // ns of CPU time

  // By priority: ns of rest for each ms of work. It stays 0 for IO_USER, which RocksDB uses once writes stall.
  std::atomic<int64_t> per_ms[Env::IO_TOTAL + 1] = {};
  std::atomic<int64_t> rested{0};  // ns in total
  std::atomic<int> manual{0};      // compactions that somebody waits for

  // Reads count too, because a compaction of deleted users writes little.
  pauses() : RateLimiter(Mode::kAllIo) {}

  void Request(int64_t, Env::IOPriority priority, rocksdb::Statistics *) override {
    thread_local int64_t rested_at;

    timespec t;
    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &t);
    int64_t worked = t.tv_sec * 1000000000LL + t.tv_nsec - rested_at;
    if (worked >= min_step) {
      rested_at += worked;
      int64_t rest = per_ms[priority];
      if (manual > 0) rest = std::min<int64_t>(rest, per_ms[Env::IO_HIGH]);
      rest = rest * std::min(worked, max_step) / 1000000;
      rested += rest;
      std::this_thread::sleep_for(std::chrono::nanoseconds(rest));
    }
  }

  int64_t GetSingleBurstBytes() const override { return 1 << 30; }
  void SetBytesPerSecond(int64_t) override {}
  int64_t GetBytesPerSecond() const override { return 0; }
  int64_t GetTotalBytesThrough(Env::IOPriority) const override { return 0; }
  int64_t GetTotalRequests(Env::IOPriority) const override { return 0; }
};

extern "C" pauses *add_pauses(rocksdb_options_t *options) {
  auto p = std::make_shared<pauses>();
  rocksdb_ratelimiter_t limiter{p};
  rocksdb_options_set_ratelimiter(options, &limiter);
  return p.get();
}

extern "C" int64_t set_pauses(pauses *p, int64_t flush, int64_t compaction) {
  p->per_ms[Env::IO_HIGH] = flush;
  p->per_ms[Env::IO_LOW] = compaction;
  return p->rested;
}

extern "C" void count_manual(pauses *p, int change) { p->manual += change; }
