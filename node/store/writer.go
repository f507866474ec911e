package store

// #include <errno.h>
// #include <sys/socket.h>
// #include <unistd.h>
// #include <rocksdb/c.h>
//
// // Receives a pointer to a batch, writes that batch, and sends back a pointer to the error text, or NULL. Repeats
// // until the other end of the socket is closed.
// static void serve_writes(rocksdb_t *db, rocksdb_writeoptions_t *options, int socket) {
//     rocksdb_set_perf_level(rocksdb_disable); // nothing reads this thread's counters
//     for (;;) {
//         rocksdb_writebatch_t *batch;
//         ssize_t n = recv(socket, &batch, sizeof batch, 0);
//         if (n < 0 && errno == EINTR) continue;
//         if (n != sizeof batch) break;
//
//         char *error = NULL;
//         rocksdb_write(db, options, batch, &error);
//         rocksdb_writebatch_destroy(batch);
//         while (send(socket, &error, sizeof error, MSG_NOSIGNAL) < 0 && errno == EINTR) {}
//     }
//     close(socket);
// }
import "C"

import (
	"fmt"
	"os"
	"unsafe"

	"github.com/linxGnu/grocksdb"
	"golang.org/x/sys/unix"
)

// Writer applies batches to RocksDB on a dedicated thread that never returns from C. The caller passes each batch over
// a socket, and waits for the result in Go's network poller.
//
// A goroutine that calls into C occupies one of the GOMAXPROCS scheduler slots until the runtime notices and takes the
// slot back, which takes several ms (see proc.CoarseTimers). With GOMAXPROCS=1, calling RocksDB directly would
// therefore stop the whole node for each batch.
type Writer struct{ socket *os.File }

// StartWriter starts a writer, which runs for the life of the process.
func StartWriter(db DB) (Writer, error) {
	sockets, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_SEQPACKET|unix.SOCK_CLOEXEC, 0)
	if err == nil {
		err = unix.SetNonblock(sockets[0], true)
	}
	if err != nil {
		return Writer{}, fmt.Errorf("%w: starting the thread that writes to RocksDB: %w", ErrStore, err)
	}

	rocks := (*C.rocksdb_t)(nativeHandle(db.rocks))
	options := (*C.rocksdb_writeoptions_t)(nativeHandle(db.write))
	go C.serve_writes(rocks, options, C.int(sockets[1]))

	return Writer{socket: os.NewFile(uintptr(sockets[0]), "the RocksDB writer's socket")}, nil
}

// wrapper is a type of grocksdb whose C pointer our own C code needs.
type wrapper interface {
	grocksdb.DB | grocksdb.Options | grocksdb.WriteOptions | grocksdb.Iterator
}

// nativeHandle returns the C pointer that a grocksdb object wraps, which is its first field. Not all supported versions
// have a getter for it.
func nativeHandle[T wrapper](object *T) unsafe.Pointer {
	return *(*unsafe.Pointer)(unsafe.Pointer(object))
}

// WriteWith is WriteBatch on the writer's thread. One goroutine may call it at a time. Unless the batch is a result of
// MergeParts, it must first call NoteRangeDeletions.
func WriteWith(w Writer, data []byte) error {
	batch := C.rocksdb_writebatch_create_from((*C.char)(unsafe.Pointer(&data[0])), C.size_t(len(data)))
	native := unsafe.Pointer(batch) // the writer's thread frees the batch

	var failure unsafe.Pointer
	_, err := w.socket.Write(pointerBytes(&native))
	if err == nil {
		_, err = w.socket.Read(pointerBytes(&failure))
	}

	switch {
	case err != nil:
		return fmt.Errorf("%w: %w", ErrStore, err)
	case failure != nil:
		defer C.rocksdb_free(failure)
		return fmt.Errorf("%w: %s", ErrStore, C.GoString((*C.char)(failure)))
	}

	return nil
}

// pointerBytes returns the memory of a variable that holds a C pointer.
func pointerBytes(p *unsafe.Pointer) []byte {
	return unsafe.Slice((*byte)(unsafe.Pointer(p)), unsafe.Sizeof(*p))
}
