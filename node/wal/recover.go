package wal

import (
	"errors"
	"io/fs"

	"tandem/node/wal/format"
)

// Recover reads all segments in a data directory, given its database's note. It writes nothing. The caller completes
// the result with format.End.
//
// If fold is not nil, it is called for every intact batch in order, including those that the database already has. Each
// call gets the result of the previous one, starting with acc, and the last result is returned.
func Recover[T any](dir string, note format.Note, acc T, fold func(T, []byte) T) (format.Recovery, T, error) {
	recovery := format.Begin(note)

	numbers, _, err := ListSegments(dir)
	if err != nil {
		return recovery, acc, err
	}

	for _, number := range numbers {
		data, err := readFile(SegmentPath(dir, number))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return recovery, acc, err
		}

		segment := format.Read(note.LogID, number, data)
		if err != nil {
			segment.Odd = "is a broken symbolic link"
		}
		recovery = format.Add(recovery, segment)

		for _, piece := range segment.Pieces {
			if fold != nil && piece.Kind == format.Whole {
				acc = fold(acc, piece.Batch)
			}
		}
	}

	return recovery, acc, nil
}
