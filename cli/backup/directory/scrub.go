package directory

import (
	"context"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"syscall"

	"tandem/cli/backup/manifest"
	"tandem/shard"
	"tandem/wire/api"
)

// To scrub a file is to remove the values of erased users from it. Each of their lines keeps its place, kind, position,
// time and id, so whatever counts or dates lines is unaffected. Every release leaves such a line out of a restore,
// because the manifest that lists the file has the erasure.

// scrubName is the subdirectory in which files are rewritten, out of the reach of Trim.
const scrubName = "scrub.tmp"

// Scrubbed is what Scrub has done with one file.
type Scrubbed struct {
	Old manifest.File
	New manifest.File // in the subdirectory, or the zero value if Old needs no rewrite
	Err error
}

// Scrub rewrites those of some committed files that have erased values. It changes nothing that a Writer uses, so one
// may go on meanwhile. Install must follow.
func Scrub(ctx context.Context, dir *os.Root, files []manifest.File, erased manifest.Erased) []Scrubbed {
	temp, unusable := openEmpty(dir, scrubName)
	if unusable == nil {
		defer temp.Close()
	}
	out := newAppender(temp)

	var results []Scrubbed
	for _, f := range files {
		// A rewrite would give a damaged file a valid checksum.
		result, found := Scrubbed{Old: f, Err: ctx.Err()}, false
		if result.Err == nil {
			result.Err = CheckFile(dir, f)
		}
		if result.Err == nil {
			found, result.Err = search(ctx, dir, f, erased)
		}
		if found {
			result.Err = unusable
		}
		if found && unusable == nil {
			result.New, result.Err = rewrite(ctx, dir, f, erased, out)
			result.Err = errors.Join(result.Err, syncFiles(out))
			if result.Err != nil {
				_ = temp.Remove(result.New.Name()) // the disk may be full; Install removes what remains
			}
		}
		results = append(results, result)
	}

	return results
}

// search reports whether a file has erased values.
func search(ctx context.Context, dir *os.Root, f manifest.File, erased manifest.Erased) (bool, error) {
	if f.Lines == 0 {
		return false, nil
	}
	in, err := openLines(dir, f, Run{Bytes: f.Bytes})
	if err != nil {
		return false, err
	}
	defer closeLines(in)

	for i := int64(1); i <= f.Lines && ctx.Err() == nil; i++ {
		line, _, err := readLine(in, i)
		if err != nil || hasErasedValues(erased, line) {
			return err == nil, err
		}
	}

	return false, ctx.Err()
}

// rewrite writes a file's lines to a new one, without the erased values.
func rewrite(ctx context.Context, dir *os.Root, f manifest.File, erased manifest.Erased,
	out appender) (manifest.File, error) {
	next := manifest.Rewritten(f)

	// Filling the disk would also fail the backup's own writes. Some file systems report no sizes.
	var disk syscall.Statfs_t
	if syscall.Statfs(dir.Name(), &disk) == nil && disk.Blocks > 0 && disk.Bfree*uint64(disk.Bsize) < uint64(f.Bytes) {
		return next, fmt.Errorf("rewriting %s needs %d bytes: %w", f.Name(), f.Bytes, syscall.ENOSPC)
	}

	in, err := openLines(dir, f, Run{Bytes: f.Bytes})
	if err != nil {
		return next, err
	}
	defer closeLines(in)

	var frame []byte
	for i := int64(1); i <= f.Lines && ctx.Err() == nil; i++ {
		line, text, err := readLine(in, i)
		if err != nil {
			return next, err
		}
		if hasErasedValues(erased, line) {
			text = withoutValues(line)
		}

		frame = append(frame, text...)
		if len(frame) >= maxFrameBytes || i == f.Lines {
			next, err = appendFrame(out, next, frame)
			if err != nil {
				return next, err
			}
			frame = frame[:0]
		}
	}

	return next, ctx.Err()
}

// Install puts the results of Scrub into the manifest of a Writer that has committed all its lines. The next commit
// deletes the replaced files. It sets Err in each result that it cannot install, and the Writer remains usable.
func Install(w *Writer, results []Scrubbed) {
	for i, result := range results {
		f := manifest.FileOf(w.Manifest, result.Old.Shard, result.Old.Copy)
		if f.Copy == 0 { // it was dropped meanwhile
			results[i].Err = nil
			continue
		}

		if result.Err == nil && result.New.Copy != 0 {
			f, result.Err = appendRest(w.dir, result, f)
			w.untidy = true
			if result.Err == nil {
				result.Err = w.dir.Rename(filepath.Join(scrubName, f.Name()), f.Name())
			}
		}
		results[i] = result
		if result.Err == nil {
			f.Scrubbed = f.Tried
			w.Manifest = manifest.Replace(w.Manifest, result.Old.Copy, f)
		}
	}

	Discard(w.dir)
}

// Discard deletes the files of a Scrub that has ended.
func Discard(dir *os.Root) {
	_ = dir.RemoveAll(scrubName) // if this fails, the next run tries again
}

// appendRest adds to a rewritten file the frames that the old one has got since, and returns it. now is the old file as
// it is now. Add has already left the erased values out of those frames.
func appendRest(dir *os.Root, s Scrubbed, now manifest.File) (manifest.File, error) {
	f := manifest.Rewritten(now)
	f.Bytes, f.CRC = s.New.Bytes+now.Bytes-s.Old.Bytes, s.New.CRC
	f.TextBytes = s.New.TextBytes + now.TextBytes - s.Old.TextBytes

	from, err := openShard(dir, now)
	if err != nil {
		return f, err
	}
	defer from.Close()

	to, err := manifest.Open(dir, filepath.Join(scrubName, f.Name()), os.O_WRONLY|os.O_APPEND)
	if err != nil {
		return f, err
	}
	defer to.Close()
	manifest.Inherit(dir, to)

	oldCRC, buffer := s.Old.CRC, make([]byte, maxFrameBytes)
	for offset := s.Old.Bytes; offset < now.Bytes; offset += maxFrameBytes {
		piece := buffer[:min(maxFrameBytes, now.Bytes-offset)]
		if _, err = from.ReadAt(piece, offset); err != nil {
			return f, Corrupt(dir, now, err)
		}
		if _, err = to.Write(piece); err != nil {
			return f, err
		}
		oldCRC, f.CRC = crc32.Update(oldCRC, castagnoli, piece), crc32.Update(f.CRC, castagnoli, piece)
	}
	if oldCRC != now.CRC {
		return f, Corrupt(dir, now, errAltered)
	}

	return f, to.Sync()
}

// hasErasedValues reports whether a line has values that an erasure covers.
func hasErasedValues(erased manifest.Erased, line api.FeedLine) bool {
	hasValues := line.Op != api.OpDelete && !line.Erased

	return hasValues && len(erased) > 0 && manifest.Covers(erased, shard.ErasureHash(line.User.ID), positionOf(line))
}

func positionOf(line api.FeedLine) shard.Position {
	return shard.Position{Epoch: line.Epoch, LSN: line.LSN}
}

// withoutValues returns the text that takes the place of an erased user's line.
func withoutValues(line api.FeedLine) []byte {
	text := fmt.Appendf(nil, `{"op":%q,"shard":%d,"epoch":%d,"lsn":%d,`, line.Op, line.Shard, line.Epoch, line.LSN)
	if !line.Time.IsZero() {
		text = fmt.Appendf(text, `"time":%q,`, manifest.FormatTime(line.Time))
	}
	text, _ = jsontext.AppendQuote(append(text, `"user":{"id":`...), line.User.ID) // it was decoded from JSON

	return append(text, `},"erased":true}`+"\n"...)
}
