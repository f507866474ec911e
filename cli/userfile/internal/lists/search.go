package lists

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"io"
	"strings"

	"tandem/cli/userfile/codec"
	"tandem/cli/userfile/fields"
)

const (
	maxChoices = 20      // lists in one message
	maxSpooled = 1 << 30 // bytes

	// maxPastLikely is how many bytes are searched for a rival of a likely list, so that a large one is not read twice.
	maxPastLikely = 4 << 20
)

// Found is the result of searching the first value of a document.
type Found struct {
	Best    List // the first of the highest rank, unless all are unlikely
	IsFinal bool // the rest of the document need not be searched
	IsDump  bool // the value itself is no list

	offset  int64 // of Best
	isTied  bool
	choices []string
}

// InSample searches the start of a document.
func InSample(sample []byte, rules fields.Rules) (found Found) {
	in := bufio.NewReaderSize(bytes.NewReader(sample), codec.SampleSize)
	search(&found, jsontext.NewDecoder(in, Lenient...), in, rules)

	return found
}

// InText searches a document of any size, and gives text a reader that starts again. It may create the directory dir.
func InText(text *codec.Text, dir string, rules fields.Rules) (found Found, failure error) {
	spool, in := codec.NewSpool(dir), text.Reader
	var decoder *jsontext.Decoder
	var offset int64

	decoder = jsontext.NewDecoder(codec.ReaderFunc(func(p []byte) (int, error) {
		if decoder.InputOffset() > offset {
			offset = decoder.InputOffset()
			codec.ResetGap(*text)
		}
		n, err := in.Read(p)
		spool.Tail.Write(p[:n])
		failure = cmp.Or(failure, codec.Spill(&spool))
		if offset > maxSpooled || (found.Best.Rank == Likely && offset > found.offset+maxPastLikely) {
			failure = errors.New("the file is too large")
		}
		if failure != nil {
			return 0, failure // a decoder ignores an error that comes with data
		}
		return n, err
	}), Lenient...)

	search(&found, decoder, in, rules)
	if failure != nil && found.Best.Rank < Possible {
		return found, fmt.Errorf("search for the users: %w; give their path with --array", failure)
	}
	text.Reader = bufio.NewReaderSize(io.MultiReader(codec.ReadSpool(spool), in), in.Size())

	return found, nil
}

// search ends silently at an error, which the reader of the users will meet again, and report with its line.
func search(found *Found, decoder *jsontext.Decoder, in *bufio.Reader, rules fields.Rules) {
	var previous, table string

	for err := error(nil); err == nil && !found.IsFinal; {
		kind, depth := decoder.PeekKind(), decoder.StackDepth()
		var list List
		isList := false
		if kind == '[' || kind == '{' {
			list, isList = Inspect(decoder, in, table, rules)
		}

		if isList {
			add(found, list, decoder.InputOffset())
			if list.Rank == Certain {
				found.IsFinal = true
				break
			}
			err = decoder.SkipValue()
		} else {
			var token jsontext.Token
			token, err = decoder.ReadToken()
			parent, _ := decoder.StackIndex(max(depth-1, 0))
			if kind == '"' && parent == '[' && (previous == "name" || previous == "table") {
				table = token.String()
			} else if kind == '}' {
				table = ""
			}
			previous, found.IsDump = token.String(), true
		}
		found.IsFinal = err == nil && decoder.StackDepth() == 0
	}

	// An API's response has only one list, so a large one is not read twice.
	isResponse := found.Best.Rank == Likely && responseName.MatchString(found.Best.Path)
	found.IsFinal = found.IsFinal || isResponse || !found.IsDump
}

func add(found *Found, list List, offset int64) {
	if list.Rank > found.Best.Rank {
		// A better name alone must not turn a script from one list of people to another.
		found.isTied = found.Best.Rank == Possible && list.Rank == Likely
		found.Best, found.offset = list, offset
	} else if list.Rank == found.Best.Rank {
		found.isTied = true
	}

	if (list.HasRecords || list.Rank > Unlikely) && len(found.choices) < maxChoices {
		choice := fmt.Sprintf("%.60q", list.Path)
		if list.Table != "" {
			choice += fmt.Sprintf(" (table %.40q)", list.Table)
		}
		found.choices = append(found.choices, choice)
	}
}

// Choose returns the path of the users, or "" if no list may have any. It fails if only the user can tell.
func Choose(found Found) (string, error) {
	isEmpty := !found.Best.HasRecords && !found.isTied // a realm without users still has roles
	isDoubtful := found.Best.Rank == Doubtful && len(found.choices) > 1 && !isEmpty
	if isDoubtful || (found.Best.Rank > Doubtful && found.isTied) {
		return "", fmt.Errorf("the file has several lists: %s; choose that of the users with --array",
			strings.Join(found.choices, ", "))
	}

	return found.Best.Path, nil
}
