package directory

import (
	"bufio"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"iter"
	"os"
	"path/filepath"

	"github.com/klauspost/compress/zstd"

	"tandem/cli/backup/manifest"
	"tandem/wire/api"
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

var errAltered = errors.New("altered: its checksum does not match")

// appender appends to the files in one directory. It is not safe for concurrent use.
type appender struct {
	dir     *os.Root
	encoder *zstd.Encoder
	// unsynced has the files that were written since the last syncFiles. They stay open, because syncing a reopened
	// file could miss an earlier write error.
	unsynced map[string]*os.File
}

// newAppender returns an appender for a directory.
func newAppender(dir *os.Root) appender {
	// NewWriter fails only for invalid options. One encoder serves all shards, because each frame is compressed
	// independently.
	encoder, _ := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1))

	return appender{dir, encoder, map[string]*os.File{}}
}

// appendFrame writes complete lines as one Zstandard frame, and returns the file with its new length and checksum.
func appendFrame(a appender, f manifest.File, text []byte) (manifest.File, error) {
	if len(text) == 0 {
		return f, nil
	}

	name := f.Name()
	if a.unsynced[name] == nil {
		// Create the file only for its first frame. If it has been deleted since, creating it again would leave zeros
		// in place of its earlier lines.
		var file *os.File
		var err error
		if f.Bytes == 0 {
			file, err = manifest.Create(a.dir, name)
		} else {
			file, err = manifest.Open(a.dir, name, os.O_WRONLY)
		}
		if err != nil {
			return f, err
		}
		a.unsynced[name] = file
	}

	frame := a.encoder.EncodeAll(text, make([]byte, 0, len(text)/2))
	if _, err := a.unsynced[name].WriteAt(frame, f.Bytes); err != nil {
		return f, err
	}

	f.Bytes += int64(len(frame))
	f.TextBytes += int64(len(text))
	f.CRC = crc32.Update(f.CRC, castagnoli, frame)

	return f, nil
}

// syncFiles makes everything that was appended durable.
func syncFiles(a appender) error {
	defer closeFiles(a)

	for _, file := range a.unsynced {
		if err := file.Sync(); err != nil {
			return err
		}
	}

	return nil
}

// closeFiles closes the appender's open files. The appender remains usable.
func closeFiles(a appender) {
	for _, file := range a.unsynced {
		_ = file.Close() // either it is synced, or its new bytes are abandoned
	}
	clear(a.unsynced)
}

// maxWindow limits the memory for decompressing a frame. It suffices for every frame that appendFrame writes.
const maxWindow = 8 << 20

// CheckFile compares a file's length and checksum with the manifest's.
func CheckFile(dir *os.Root, f manifest.File) error {
	if f.Bytes == 0 {
		return nil
	}

	file, err := openShard(dir, f)
	if err != nil {
		return err
	}
	defer file.Close()

	sum := crc32.New(castagnoli)
	n, err := io.CopyN(sum, file, f.Bytes)
	switch {
	case err == io.EOF:
		return Corrupt(dir, f, fmt.Errorf("truncated: expected %d bytes, found %d", f.Bytes, n))
	case err != nil:
		return Corrupt(dir, f, err)
	case sum.Sum32() != f.CRC:
		return Corrupt(dir, f, errAltered)
	}

	return nil
}

// Lines returns the first n lines of a file. An error ends the sequence.
func Lines(dir *os.Root, f manifest.File, n int64) iter.Seq2[api.FeedLine, error] {
	return LinesOf(dir, f, Run{Bytes: f.Bytes, Lines: n})
}

// LinesOf returns the lines of a run. An error ends the sequence.
func LinesOf(dir *os.Root, f manifest.File, run Run) iter.Seq2[api.FeedLine, error] {
	return func(yield func(api.FeedLine, error) bool) {
		if run.Lines == 0 {
			return
		}

		in, err := openLines(dir, f, run)
		if err != nil {
			yield(api.FeedLine{}, err)
			return
		}
		defer closeLines(in)

		for i := range run.Lines {
			line, _, err := readLine(in, run.After+i+1)
			if !yield(line, err) || err != nil {
				return
			}
		}
	}
}

// lineReader reads the lines of a run.
type lineReader struct {
	dir     *os.Root
	f       manifest.File
	file    *os.File
	decoder *zstd.Decoder
	text    *bufio.Reader
}

func openLines(dir *os.Root, f manifest.File, run Run) (lineReader, error) {
	file, err := openShard(dir, f)
	if err != nil {
		return lineReader{}, err
	}

	// NewReader fails only for invalid options.
	committed := bufio.NewReader(io.NewSectionReader(file, run.Offset, run.Bytes))
	decoder, _ := zstd.NewReader(committed, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(maxWindow))

	return lineReader{dir, f, file, decoder, bufio.NewReaderSize(decoder, api.MaxFeedLineBytes)}, nil
}

// readLine returns the next line, which has the given number, and its text. That is valid until the next call.
func readLine(in lineReader, number int64) (line api.FeedLine, text []byte, err error) {
	text, err = in.text.ReadSlice('\n')
	if err == nil {
		line, err = api.DecodeFeedLine(text)
	}
	if err != nil {
		err = Corrupt(in.dir, in.f, fmt.Errorf("line %d: %w", number, err))
	}

	return line, text, err
}

func closeLines(in lineReader) {
	in.decoder.Close()
	_ = in.file.Close() // it was only read
}

// openShard opens a file for reading. A missing file is corrupt, unless the manifest has dropped it in the meantime.
func openShard(dir *os.Root, f manifest.File) (*os.File, error) {
	file, err := manifest.Open(dir, f.Name(), os.O_RDONLY)
	if !errors.Is(err, os.ErrNotExist) {
		return file, err
	}

	path := filepath.Join(dir.Name(), f.Name())
	latest, err := manifest.Read(dir)
	if err == nil && f.Shard < len(latest.Current) && manifest.FileOf(latest, f.Shard, f.Copy).Copy == 0 {
		return nil, fmt.Errorf("%s was %w", path, manifest.ErrPruned)
	}

	return nil, fmt.Errorf("%w: %s: missing", manifest.ErrCorrupt, path)
}

// Corrupt returns a manifest.ErrCorrupt that names a file and the cause.
func Corrupt(dir *os.Root, f manifest.File, cause error) error {
	return fmt.Errorf("%w: %s: %w", manifest.ErrCorrupt, filepath.Join(dir.Name(), f.Name()), cause)
}
