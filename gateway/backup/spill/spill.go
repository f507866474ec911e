// Package spill distributes keyed values over temporary files, and reads each file back in the order of writing. The
// files are unlinked as soon as they are created, so the personal data in them disappears even if the process is
// killed.
package spill

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
)

const (
	writeBufferBytes = 16 << 10
	maxRecordBytes   = 256 << 10
)

// File is a temporary file of records.
type File struct {
	file *os.File
	out  *bufio.Writer
}

// Create returns n empty files in the temporary directory. The caller must close them, even after an error.
func Create(n int) ([]File, error) {
	var files []File

	for range n {
		file, err := os.CreateTemp("", "tandem-restore-")
		if err != nil {
			return files, explain(err)
		}
		files = append(files, File{file, bufio.NewWriterSize(file, writeBufferBytes)})

		if err = os.Remove(file.Name()); err != nil {
			return files, explain(err)
		}
	}

	return files, nil
}

// Write appends a record. The key must not contain a space or a line break, and the value must not contain a line
// break.
func Write(f File, key string, value []byte) error {
	record := append(append(f.out.AvailableBuffer(), key...), ' ')
	_, err := f.out.Write(append(append(record, value...), '\n'))

	return explain(err)
}

// Replay passes every record to visit, which must not keep the value, and then frees the file's space.
func Replay(f File, visit func(key string, value []byte)) error {
	if err := f.out.Flush(); err != nil {
		return explain(err)
	}
	if _, err := f.file.Seek(0, io.SeekStart); err != nil {
		return explain(err)
	}

	in := bufio.NewScanner(f.file)
	in.Buffer(make([]byte, maxRecordBytes), maxRecordBytes)
	for in.Scan() {
		key, value, _ := bytes.Cut(in.Bytes(), []byte(" "))
		visit(string(key), value)
	}

	return explain(errors.Join(in.Err(), f.file.Truncate(0)))
}

// Close removes the files.
func Close(files []File) {
	for _, f := range files {
		_ = f.file.Close() // its content is no longer needed
	}
}

// explain adds a hint about TMPDIR to an error from a temporary file. It returns nil for nil.
func explain(err error) error {
	if err == nil {
		return nil
	}

	return fmt.Errorf("cannot use the temporary files that a large shard needs (check TMPDIR): %w", err)
}
