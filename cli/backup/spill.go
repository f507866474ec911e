package backup

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"

	"tandem/internal/scratch"
)

const (
	spillOverhead       = len(" 253402300799999 \n")
	spillBufferBytes    = 16 << 10
	maxSpillRecordBytes = 256 << 10 // twice the longest line of the feed
)

var errSpill = errors.New("cannot use the temporary files that many users need (check TMPDIR)")

// spillFile is a sequence of users in a temporary file. The file is unlinked as soon as it is created, so the personal
// data in it disappears even if the process is killed. The zero value is empty, and needs no temporary file until its
// buffer overflows.
type spillFile struct {
	file   *os.File
	size   int64 // of file
	buffer []byte
}

// writeSpill appends a user. Its id must not contain a space or a line break, and its JSON no line break.
func writeSpill(f *spillFile, user User) (err error) {
	if len(f.buffer) > 0 && len(f.buffer)+len(user.ID)+len(user.JSON)+spillOverhead > spillBufferBytes {
		if f.file == nil {
			f.file, err = os.CreateTemp(scratch.Dir(), "tandem-restore-")
			if err == nil {
				err = os.Remove(f.file.Name())
			}
		}
		if err == nil {
			_, err = f.file.Write(f.buffer)
		}
		if err != nil {
			return fmt.Errorf("%w: %w", errSpill, err)
		}
		f.size += int64(len(f.buffer))
		f.buffer = f.buffer[:0]
	}

	f.buffer = append(append(f.buffer, user.ID...), ' ')
	f.buffer = append(strconv.AppendInt(f.buffer, user.Created, 10), ' ')
	f.buffer = append(append(f.buffer, user.JSON...), '\n')

	return nil
}

// drainSpill passes every user to visit, which must not keep the JSON, and leaves the file empty. It stops at
// visit's first error, and returns it.
func drainSpill(f *spillFile, visit func(User) error) error {
	defer func() {
		_ = f.file.Close() // it may be nil, and its content is no longer needed
		*f = spillFile{}
	}()

	in := bufio.NewScanner(io.MultiReader(io.NewSectionReader(f.file, 0, f.size), bytes.NewReader(f.buffer)))
	in.Buffer(make([]byte, spillBufferBytes), maxSpillRecordBytes)
	for in.Scan() && in.Err() == nil { // after an error, Scan would still return an incomplete last record
		id, rest, _ := bytes.Cut(in.Bytes(), []byte(" "))
		number, text, _ := bytes.Cut(rest, []byte(" "))
		created, err := strconv.ParseInt(string(number), 10, 64)
		if err != nil {
			return fmt.Errorf("%w: %w", errSpill, err)
		}
		if err = visit(User{ID: string(id), JSON: text, Created: created}); err != nil {
			return err
		}
	}

	if err := in.Err(); err != nil {
		return fmt.Errorf("%w: %w", errSpill, err)
	}

	return nil
}

// closeSpills removes the files.
func closeSpills(files []spillFile) {
	for _, f := range files {
		if f.file != nil {
			_ = f.file.Close() // its content is no longer needed
		}
	}
}
