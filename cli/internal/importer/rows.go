package importer

import (
	"bufio"
	"cmp"
	"encoding/binary"
	"encoding/gob"
	"errors"
	"fmt"
	"io"

	"tandem/cli/userfile"
	"tandem/cli/userfile/codec"
	"tandem/cli/userfile/fields"
	"tandem/cli/userfile/merge"
)

// heldRecord is a Record that can be stored.
type heldRecord struct {
	Record             userfile.Record
	Malformed, Invalid string
}

// compareRows returns a reader that sets Change.Moved in the rows of an editable export. A value can come from any
// other row, so from the first such row on, it reads the whole file ahead.
func compareRows(next userfile.Reader, tempDir string) userfile.Reader {
	var held *gob.Decoder
	var columns [fields.Attributes + 1]merge.Column
	var end error

	return func() (userfile.Record, error) {
		if held == nil {
			record, err := next()
			isEditable := record.Change.Base != "" || record.IsAdded
			if err != nil || !isEditable {
				return record, err
			}

			rows := newHeldRows(tempDir)
			for ; end == nil && err == nil; record, end = next() {
				err = holdRow(&rows, record)
			}
			for field := fields.Name; field <= fields.Attributes && err == nil; field++ {
				columns[field], err = compareCells(rows.cells[field], field)
			}
			if err != nil {
				return userfile.Record{}, fmt.Errorf("compare the rows in $TMPDIR: %w", err)
			}
			held = gob.NewDecoder(codec.ReadSpool(rows.records))
		}

		record, err := releaseRow(held)
		if err == io.EOF {
			return userfile.Record{}, end
		}
		record.Change.Moved = merge.Moved(columns[:], record.Line, record.Change.Fields)

		return record, err
	}
}

// heldRows are the rows that were read ahead.
type heldRows struct {
	records codec.Spool
	encoder *gob.Encoder
	cells   [fields.Attributes + 1]codec.Spool // by field
}

func newHeldRows(dir string) heldRows {
	rows := heldRows{records: codec.NewSpool(dir)}
	rows.encoder = gob.NewEncoder(rows.records.Tail)
	for field := range rows.cells {
		rows.cells[field] = codec.NewSpool(dir)
	}

	return rows
}

func holdRow(rows *heldRows, record userfile.Record) error {
	for field := fields.Name; field < len(record.Change.Sums); field++ {
		sums := record.Change.Sums[field]
		err := binary.Write(rows.cells[field].Tail, binary.BigEndian, []uint64{uint64(record.Line), sums.Was, sums.Now})
		if err = cmp.Or(err, codec.Spill(&rows.cells[field])); err != nil {
			return err
		}
	}

	held := heldRecord{Record: record}
	if record.Malformed != nil {
		held.Malformed, held.Record.Malformed = record.Malformed.Error(), nil
	}
	if record.Invalid != nil {
		held.Invalid, held.Record.Invalid = record.Invalid.Error(), nil
	}

	return cmp.Or(rows.encoder.Encode(held), codec.Spill(&rows.records))
}

func releaseRow(decoder *gob.Decoder) (userfile.Record, error) {
	var held heldRecord
	err := decoder.Decode(&held)
	if held.Malformed != "" {
		held.Record.Malformed = errors.New(held.Malformed)
	}
	if held.Invalid != "" {
		held.Record.Invalid = errors.New(held.Invalid)
	}

	return held.Record, err
}

// compareCells finds the accidents in the cells that holdRow has saved for a field.
func compareCells(cells codec.Spool, field int) (_ merge.Column, failure error) {
	column := merge.Compare(func(yield func(int, merge.Sums) bool) {
		in, cell := bufio.NewReader(codec.ReadSpool(cells)), make([]byte, 3*8)
		_, err := io.ReadFull(in, cell)
		for ; err == nil && failure == nil; _, err = io.ReadFull(in, cell) {
			sums := merge.Sums{Was: binary.BigEndian.Uint64(cell[8:]), Now: binary.BigEndian.Uint64(cell[16:])}
			if !yield(int(binary.BigEndian.Uint64(cell)), sums) {
				return
			}
		}
		if err != io.EOF {
			failure = cmp.Or(failure, err)
		}
	}, field)

	return column, failure
}
