// Package spill distributes keyed values over temporary files, and reads each file back in the order of writing. The
// files have no names, so the personal data in them disappears with the process, however that exits.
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

// Write appends a record. The key must have no space, and neither it nor the value a line break.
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

// explain names the setting that an error of a temporary file depends on.
func explain(err error) error {
	if err == nil {
		return nil
	}

	return fmt.Errorf("a large shard needs temporary files (TMPDIR): %w", err)
}
