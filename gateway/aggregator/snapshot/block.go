package snapshot

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"iter"

	"github.com/vmihailenco/msgpack/v5"

	"tandem/gateway/aggregator/fold"
	"tandem/internal/unpack"
)

// A snapshot file is a sequence of blocks. Each has the length and the CRC-32C of its body, as big-endian 32-bit
// numbers, and then the body as msgpack. A snapshot is one or more blocks, of which only the last has a feed position.
// More msgpack values follow in each body, which 9d73a358 neither writes nor reads: the digests (nil except in the
// last block), the users' times, and Position.Private if it is set.
const (
	format        = 1
	headerBytes   = 8
	fullBlock     = 1 << 20       // a block ends once its users have this many bytes
	maxBlockBytes = 4 * fullBlock // leaves room for one more user, a position and the digests
)

var (
	castagnoli = crc32.MakeTable(crc32.Castagnoli)

	errTorn    = errors.New("the last snapshot is unfinished: the aggregator stopped while writing it")
	errCorrupt = errors.New("corrupt block")
)

type block struct {
	Format   int
	Users    []record
	Position *fold.Position
	Digests  fold.Digests `msgpack:"-"`
	Times    []times      `msgpack:"-"` // of each of Users
}

type times struct{ Created, Updated int64 }

// record is a user, or its deletion if JSON is empty.
type record struct {
	Shard      int
	ID         string
	Epoch, LSN uint64
	JSON       string
}

// writeBlocks writes one snapshot, and returns its size.
func writeBlocks(w io.Writer, users iter.Seq2[fold.Key, fold.User], at mark) (int64, error) {
	var written int64
	var buffer bytes.Buffer
	encoder := msgpack.NewEncoder(&buffer)
	encoder.UseArrayEncodedStructs(true)
	encoder.UseCompactInts(true)

	write := func(b block) error {
		buffer.Reset()
		buffer.Write(make([]byte, headerBytes))
		values := []any{&b, b.Digests, b.Times}
		if b.Position != nil && b.Position.Private != "" {
			values = append(values, b.Position.Private)
		}
		if err := encoder.EncodeMulti(values...); err != nil {
			return err
		}

		data := buffer.Bytes()
		binary.BigEndian.PutUint32(data, uint32(len(data)-headerBytes))
		binary.BigEndian.PutUint32(data[4:], crc32.Checksum(data[headerBytes:], castagnoli))
		n, err := w.Write(data)
		written += int64(n)

		return err
	}

	b := block{Format: format}
	size := 0
	for key, user := range users {
		b.Users = append(b.Users, record{Shard: key.Shard, ID: key.ID, Epoch: user.Epoch, LSN: user.LSN, JSON: user.JSON})
		b.Times = append(b.Times, times{user.Created, user.Updated})
		size += len(key.ID) + len(user.JSON) + headerBytes
		if size < fullBlock {
			continue
		}

		if err := write(b); err != nil {
			return written, err
		}
		b.Users, b.Times = b.Users[:0], b.Times[:0]
		size = 0
	}
	b.Position, b.Digests = &at.Position, at.Digests
	err := write(b)

	return written, err
}

// readBlocks applies the intact snapshots at the start of a file to users. It returns the mark of the last one, and
// the file offset at which that snapshot ends. Its error wraps errTorn or errCorrupt if the rest of the file is
// unusable.
func readBlocks(r io.Reader, users fold.Users) (at mark, end int64, err error) {
	in := bufio.NewReaderSize(r, fullBlock)
	var pending []block

	for offset := int64(0); ; {
		b, size, err := readBlock(in)
		switch {
		case err == io.EOF && len(pending) == 0:
			return at, end, nil
		case err == io.EOF || err == io.ErrUnexpectedEOF:
			return at, end, errTorn
		case err != nil:
			return at, end, fmt.Errorf("at offset %d: %w", offset, err)
		}

		offset += size
		pending = append(pending, b)
		if b.Position == nil {
			continue
		}

		for _, part := range pending {
			for i, r := range part.Users {
				fold.Put(users, fold.Key{Shard: r.Shard, ID: r.ID}, fold.User{Epoch: r.Epoch, LSN: r.LSN, JSON: r.JSON,
					Created: part.Times[i].Created, Updated: part.Times[i].Updated})
			}
		}
		at, end = mark{*b.Position, b.Digests}, offset
		pending = nil
	}
}

// readBlock returns the next block and its size. Its error is io.EOF only at a block's boundary.
func readBlock(in io.Reader) (b block, size int64, err error) {
	var header [headerBytes]byte
	if _, err := io.ReadFull(in, header[:]); err != nil {
		return b, 0, err
	}

	length := binary.BigEndian.Uint32(header[:])
	if length == 0 || length > maxBlockBytes {
		return b, 0, fmt.Errorf("%w: its header has the invalid length %d", errCorrupt, length)
	}

	body := make([]byte, length)
	_, err = io.ReadFull(in, body)
	switch {
	case err == io.EOF:
		return b, 0, io.ErrUnexpectedEOF
	case err != nil:
		return b, 0, err
	case crc32.Checksum(body, castagnoli) != binary.BigEndian.Uint32(header[4:]):
		return b, 0, fmt.Errorf("%w: wrong checksum", errCorrupt)
	}

	rest, err := unpack.First(body, &b)
	if err == nil && len(rest) > 0 {
		rest, err = unpack.First(rest, &b.Digests)
	}
	b.Times = make([]times, len(b.Users))
	if err == nil && len(rest) > 0 {
		rest, err = unpack.First(rest, &b.Times)
	}
	if err == nil && len(rest) > 0 && b.Position != nil {
		_, err = unpack.First(rest, &b.Position.Private)
	}
	if err != nil || b.Format != format || len(b.Times) != len(b.Users) {
		return b, 0, fmt.Errorf("%w: cannot be decoded as snapshot format version %d", errCorrupt, format)
	}

	return b, headerBytes + int64(length), nil
}
