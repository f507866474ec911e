package wal

// #define _GNU_SOURCE
// #include <errno.h>
// #include <fcntl.h>
// #include <stdlib.h>
// #include <unistd.h>
// static int open_file(const char *path, int flags) { return open(path, flags | O_CLOEXEC, 0644); }
import "C"

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"unsafe"

	"golang.org/x/sys/unix"

	"tandem/node/wal/format"
)

// ErrIO is wrapped by the errors of reading and writing the WAL. It has the text of store.ErrStore, because to an
// operator the WAL is part of the store.
var ErrIO = errors.New("store")

// file is an open WAL file.
//
// Like RocksDB, the WAL does its I/O through the C library instead of Go's direct system calls. A preloaded library,
// such as bench's fault-injection shim, thus sees all of the node's data I/O.
type file struct {
	fd   C.int
	path string
}

// openFile opens a file with the flags of open(2).
func openFile(path string, flags int) (file, error) {
	name := C.CString(path)
	defer C.free(unsafe.Pointer(name))

	fd, err := C.open_file(name, C.int(flags))
	if fd < 0 {
		return file{}, &fs.PathError{Op: "open", Path: path, Err: err}
	}

	return file{fd: fd, path: path}, nil
}

func closeFile(f file) { C.close(f.fd) }

// readAt fills b from an offset, and returns the number of bytes read. Reaching the end of the file is not an error.
func readAt(f file, b []byte, offset int64) (int, error) {
	total := 0
	for total < len(b) {
		n, err := C.pread(f.fd, unsafe.Pointer(&b[total]), C.size_t(len(b)-total), C.off_t(offset+int64(total)))
		switch {
		case n > 0:
			total += int(n)
		case n == 0:
			return total, nil
		case !errors.Is(err, unix.EINTR):
			return total, fmt.Errorf("%w: reading the WAL file %s: %w", ErrIO, f.path, err)
		}
	}

	return total, nil
}

// writeAt writes all of b at an offset. After an error, any part of b may have been written.
func writeAt(f file, b []byte, offset int64) error {
	for len(b) > 0 {
		n, err := C.pwrite(f.fd, unsafe.Pointer(&b[0]), C.size_t(len(b)), C.off_t(offset))
		switch {
		case n > 0:
			b = b[n:]
			offset += int64(n)
		case n == 0 || !errors.Is(err, unix.EINTR):
			return fmt.Errorf("%w: writing the WAL file %s: %w", ErrIO, f.path, cmp.Or(err, io.ErrShortWrite))
		}
	}

	return nil
}

// syncFile makes the data written to f durable.
func syncFile(f file) error {
	if status, err := C.fdatasync(f.fd); status != 0 {
		return fmt.Errorf("%w: syncing the WAL file %s: %w", ErrIO, f.path, err)
	}

	return nil
}

// readFile returns the contents of a file.
func readFile(path string) ([]byte, error) {
	f, err := openFile(path, os.O_RDONLY)
	if err != nil {
		return nil, err
	}
	defer closeFile(f)

	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}

	b := make([]byte, info.Size())
	n, err := readAt(f, b, 0)
	if err != nil {
		return nil, err
	}

	return b[:n], nil
}

// alignedBuffer returns an empty slice with capacity n, aligned as direct I/O requires.
func alignedBuffer(n int) []byte {
	b := make([]byte, n+format.BlockSize)
	skip := int(-uintptr(unsafe.Pointer(&b[0])) & (format.BlockSize - 1))

	return b[skip : skip : skip+n]
}
