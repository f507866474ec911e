// Package writer sorts the lines of the change feed into the files of a backup, and commits them.
//
// A line counts only once the checkpoint after it has arrived, so the files and the token always agree, and no line is
// stored twice.
package writer

import (
	"fmt"

	"tandem/gateway/api"
	"tandem/gateway/backup/directory"
	"tandem/gateway/backup/manifest"
	"tandem/gateway/backup/shardfile"
)

// A shard's lines are compressed once they fill a frame, or their share of the buffers of all shards.
const (
	maxFrameBytes    = 256 << 10
	maxBufferedBytes = 16 << 20
)

// State is a backup that is being written. After an error it must only be closed.
type State struct {
	// Manifest is as of the last checkpoint. Its lengths and checksums lack the buffered lines until the next commit.
	Manifest manifest.Manifest

	dir      string
	appender shardfile.Appender
	buffers  [][]byte // by shard
	wasReset bool     // since the last commit

	pending     []pendingLine // the lines since the last checkpoint
	pendingText []byte
}

type pendingLine struct {
	shard, size int
	isReset     bool
}

// Open returns the state of a backup whose directory the caller has locked.
func Open(dir string, m manifest.Manifest) State {
	return State{Manifest: m, dir: dir, appender: shardfile.NewAppender(dir), buffers: make([][]byte, len(m.Current))}
}

// Add holds a line about a shard until the next checkpoint. text is the line as the feed sent it.
func Add(w *State, line api.FeedLine, text []byte) error {
	if line.Shard < 0 || line.Shard >= len(w.buffers) {
		return fmt.Errorf("the feed has a line of shard %d, but only %d shards", line.Shard, len(w.buffers))
	}

	w.pending = append(w.pending, pendingLine{line.Shard, len(text), line.Op == api.OpReset})
	w.pendingText = append(w.pendingText, text...)

	return nil
}

// Discard drops the lines since the last checkpoint, which a resumed feed sends again.
func Discard(w *State) {
	w.pending, w.pendingText = w.pending[:0], w.pendingText[:0]
}

// Checkpoint accepts the lines before a checkpoint. It returns the shards that they reset.
func Checkpoint(w *State, checkpoint api.FeedLine) (reset []int, err error) {
	frameBytes := min(maxFrameBytes, maxBufferedBytes/len(w.buffers))
	text := w.pendingText

	for _, line := range w.pending {
		s := line.shard
		if !line.isReset {
			w.buffers[s] = append(w.buffers[s], text[:line.size]...)
			w.Manifest.Current[s].Lines++
		}
		text = text[line.size:]

		if line.isReset || len(w.buffers[s]) >= frameBytes {
			if err = flush(w, s); err != nil {
				return nil, err
			}
		}
		if line.isReset {
			w.Manifest = manifest.Reset(w.Manifest, s)
			w.wasReset = true
			reset = append(reset, s)
		}
	}
	Discard(w)

	w.Manifest.Token = checkpoint.Token
	if checkpoint.CaughtUp && checkpoint.Complete {
		w.Manifest = manifest.CatchUp(w.Manifest, checkpoint.Time)
	}

	return reset, nil
}

// flush appends a shard's buffered lines to its file.
func flush(w *State, shard int) (err error) {
	w.Manifest.Current[shard], err = shardfile.Append(w.appender, w.Manifest.Current[shard], w.buffers[shard])
	w.buffers[shard] = w.buffers[shard][:0]

	return err
}

// Commit makes everything up to the last checkpoint durable.
func Commit(w *State) error {
	for s := range w.buffers {
		if err := flush(w, s); err != nil {
			return err
		}
	}
	if err := shardfile.Sync(w.appender); err != nil {
		return err
	}
	if err := manifest.Write(w.dir, w.Manifest); err != nil || !w.wasReset {
		return err
	}

	w.wasReset = false

	return directory.Trim(w.dir) // a reset may have abandoned an incomplete copy
}

// Close gives up what is not committed, and frees its space on a disk that may be full.
func Close(w *State) {
	shardfile.Close(w.appender)
	_ = directory.Trim(w.dir) // if this fails, the next run trims
}
