// RocksDB deletes the files that it finds in its directory and takes for obsolete ones of its own, which include
// LOGBOOK.txt, 2026.log and notes.trash. It finds them all by listing the directory, so the listing leaves them out.

#include <algorithm>
#include <memory>

#include <rocksdb/c.h>
#include <rocksdb/file_system.h>
#include <rocksdb/options.h>

using namespace rocksdb;

// As in RocksDB's db/c.cc.
struct rocksdb_options_t {
  Options rep;
};

extern "C" unsigned char isRocksFile(char *dir, char *name);  // in ownfiles.go

struct own_files : FileSystemWrapper {
  own_files() : FileSystemWrapper(FileSystem::Default()) {}

  const char *Name() const override { return "own_files"; }

  IOStatus GetChildren(const std::string &dir, const IOOptions &options, std::vector<std::string> *names,
                       IODebugContext *debug) override {
    IOStatus status = target()->GetChildren(dir, options, names, debug);
    std::erase_if(*names, [&](std::string &name) { return !isRocksFile(const_cast<char *>(dir.c_str()), name.data()); });
    return status;
  }
};

// With a logger of its own, RocksDB would replace any file named LOG, and fail an assertion if a full disk cut a line.
// It reports its errors to the caller too.
struct no_log : Logger {
  no_log() : Logger(HEADER_LEVEL) {}

  void Logv(const char *, va_list) override {}
  void Logv(InfoLogLevel, const char *, va_list) override {}
};

extern "C" void keep_to_own_files(rocksdb_options_t *options) {
  static Env *env = NewCompositeEnv(std::make_shared<own_files>()).release();  // it must outlive every database
  options->rep.env = env;
  options->rep.info_log = std::make_shared<no_log>();
}
