package store

import (
	"encoding/binary"
	"fmt"

	"tandem/shard/views"
)

// startKey is the local key that stores the number of the last start, and then the nonces of recent starts, newest
// first. Each takes startFieldSize bytes, big-endian.
const (
	startKey       = "start"
	startFieldSize = 8
)

// RecordStart durably records that a process has started on the store. The record has the next start number and the
// process's random nonce. It returns that start and the nonces of recent earlier starts, newest first.
//
// It must be called before the node sends anything. The nonces distinguish this process from any that ran, or still
// run, on a copy of the directory (rule R23).
func RecordStart(db DB, nonce uint64) (start views.Start, former []uint64, err error) {
	value, err := GetLocal(db, startKey)
	if err != nil {
		return start, nil, err
	}
	if len(value)%startFieldSize != 0 {
		return start, nil, fmt.Errorf("%w: its record of the node's recent starts is corrupt: it has %d bytes, "+
			"expected a multiple of 8", ErrDataDir, len(value))
	}

	var last uint64
	var nonces []byte
	if len(value) > 0 {
		last = binary.BigEndian.Uint64(value)
		nonces = value[startFieldSize:]
	}
	start = views.Start{Number: last + 1, Nonce: nonce}

	former = []uint64{}
	for ; len(nonces) > 0 && len(former) < views.FormerStarts; nonces = nonces[startFieldSize:] {
		former = append(former, binary.BigEndian.Uint64(nonces))
	}

	value = binary.BigEndian.AppendUint64(nil, start.Number)
	value = binary.BigEndian.AppendUint64(value, nonce)
	for _, earlier := range former {
		value = binary.BigEndian.AppendUint64(value, earlier)
	}

	return start, former, PutLocal(db, startKey, value)
}
