package wal

// #include <errno.h>
// #include <stdint.h>
// #include <stdlib.h>
// #include <string.h>
// #include <time.h>
// #include <unistd.h>
//
// // Both are smaller than PIPE_BUF, so several threads can share a pipe of them.
// typedef struct { uint64_t sequence; int fd, sync; off_t offset; size_t size; char *data, *memory; } append_request;
// typedef struct { uint64_t sequence; int64_t took, error; } append_result;
//
// static int64_t nanoseconds(void) {
//     struct timespec t;
//     clock_gettime(CLOCK_MONOTONIC, &t);
//     return t.tv_sec * INT64_C(1000000000) + t.tv_nsec;
// }
//
// // Queues a request with an aligned copy of data, because C may not keep Go's memory. Returns 0 or an errno.
// static int submit_append(int requests, append_request r, const void *data, size_t alignment) {
//     if (!(r.memory = malloc(r.size + alignment))) return ENOMEM;
//     r.data = memcpy(r.memory + -(uintptr_t)r.memory % alignment, data, r.size);
//     return write(requests, &r, sizeof r) < 0 ? errno : 0;
// }
//
// // Returns 0 or an errno.
// static int write_durably(append_request r) {
//     for (size_t done = 0; done < r.size;) {
//         ssize_t n = pwrite(r.fd, r.data + done, r.size - done, r.offset + done);
//         if (n > 0) done += n;
//         else if (n == 0) return EIO;
//         else if (errno != EINTR) return errno;
//     }
//     return r.sync && fdatasync(r.fd) ? errno : 0;
// }
//
// static void serve_appends(int requests, int results) {
//     for (;;) {
//         append_request r;
//         ssize_t n = read(requests, &r, sizeof r);
//         if (n < 0 && errno == EINTR) continue;
//         if (n != sizeof r) return;
//
//         int64_t began = nanoseconds();
//         int error = write_durably(r);
//         append_result result = {r.sequence, nanoseconds() - began, error};
//         while (write(results, &result, sizeof result) < 0 && errno == EINTR) {}
//         free(r.memory);
//     }
// }
import "C"

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"unsafe"

	"golang.org/x/sys/unix"

	"tandem/node/wal/format"
)

// Appender writes batches to the WAL on dedicated threads, so that a sync does not stop the node (see store.Writer),
// and several can be in flight.
type Appender struct {
	Done     chan Appended // the results, in any order; it has a slot for each thread
	requests C.int         // the pipe from which the threads take their work
}

// Appended is the result of a write to the WAL.
type Appended struct {
	Sequence uint64 // of the batch
	Took     int64  // how long the write and its sync took, in ns
	Err      error
}

// StartAppender starts an appender for the WAL of db. It runs for the life of the process.
func StartAppender(db Database, threads int) (Appender, error) {
	const readEnd, writeEnd = 0, 1
	var requests, results [2]int // pipes
	err := errors.Join(unix.Pipe2(requests[:], unix.O_CLOEXEC), unix.Pipe2(results[:], unix.O_CLOEXEC))
	if err == nil {
		err = unix.SetNonblock(results[readEnd], true) // forwardResults then waits in Go's poller, not on a thread
	}
	if err != nil {
		return Appender{}, fmt.Errorf("%w: starting the threads that write the WAL: %w", ErrIO, err)
	}

	a := Appender{Done: make(chan Appended, threads), requests: C.int(requests[writeEnd])}
	for range threads {
		go C.serve_appends(C.int(requests[readEnd]), C.int(results[writeEnd]))
	}
	finished := os.NewFile(uintptr(results[readEnd]), "the WAL's results")
	go forwardResults(finished, filepath.Join(db.Dir, DirName), a.Done)

	return a, nil
}

// forwardResults passes the threads' results to done.
func forwardResults(results *os.File, dir string, done chan<- Appended) {
	var result C.append_result
	memory := unsafe.Slice((*byte)(unsafe.Pointer(&result)), unsafe.Sizeof(result))

	for {
		_, err := results.Read(memory)
		if err == nil && result.error != 0 {
			err = unix.Errno(result.error)
		}
		if err != nil {
			err = fmt.Errorf("%w: writing the WAL in %s: %w", ErrIO, dir, err)
		}

		done <- Appended{Sequence: uint64(result.sequence), Took: int64(result.took), Err: err}
	}
}

// Submit starts an Append, whose result arrives on a.Done. NextSegment must not be called before then. ahead is the
// number of earlier batches that do not count as stored yet. It must be 0 unless the segment uses direct I/O.
func Submit(a Appender, l Log, batch []byte, ahead int) (Log, error) {
	l.buffer = format.AppendBatch(roomFor(l.buffer, BytesOf(batch)), l.note.LogID, l.segment, l.Sequence, ahead, batch)
	request := C.append_request{
		sequence: C.uint64_t(l.Sequence),
		fd:       l.file.fd,
		offset:   C.off_t(l.next) * format.BlockSize,
		size:     C.size_t(len(l.buffer)),
	}
	if !l.direct {
		request.sync = 1
	}
	l.next += len(l.buffer) / format.BlockSize

	if errno := C.submit_append(a.requests, request, unsafe.Pointer(&l.buffer[0]), format.BlockSize); errno != 0 {
		return l, fmt.Errorf("%w: queuing a write to the WAL file %s: %w", ErrIO, l.file.path, unix.Errno(errno))
	}

	return l, nil
}
