package importer

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"

	"tandem/cli/internal/bulk"
	"tandem/cli/userfile"
	"tandem/client/httpapi"
)

// offline lets an input be read without a gateway.
var offline = Flags{AllowErased: true, Options: userfile.Options{Note: func(string) {}}}

func uniqueEmail() ([]string, error) { return []string{"email"}, nil }

func TestLinesWithOneUniqueValueKeepTheirOrder(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		text := strings.Repeat(`{"email":""}`+"\n", bulk.MaxBatchLines-1) + `{"email":"a@x"}` + "\n" + `{"email":"A@x"}`
		batches := make(chan lineBatch, 10)
		next := readInput(t.Context(), strings.NewReader(text), httpapi.Client{}, offline, "")
		go cutBatches(t.Context(), next, uniqueEmail, Flags{}, batches)
		first := <-batches
		if synctest.Wait(); len(first.lines) != bulk.MaxBatchLines || len(batches) > 0 {
			t.Fatalf("a batch of %d lines, and %d more before it is done", len(first.lines), len(batches))
		}
		close(first.done)
		if second := <-batches; len(second.lines) != 1 {
			t.Errorf("then %+v", second)
		}
	})
}

func TestLinesForOneUserKeepTheirOrder(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		text, batches := `{"id":"a"}`+"\n"+`{"id":"b"}`+"\n"+`{"id":"\u0061"}`, make(chan lineBatch, 10)
		next := readInput(t.Context(), strings.NewReader(text), httpapi.Client{}, offline, "")
		go cutBatches(t.Context(), next, uniqueEmail, Flags{}, batches)
		first := <-batches
		if synctest.Wait(); len(first.lines) != 2 || len(batches) > 0 {
			t.Fatalf("a batch of %d lines, and %d more before it is done", len(first.lines), len(batches))
		}
		close(first.done)
		if second := <-batches; len(second.lines) != 1 || second.lines[0].Line != 3 {
			t.Errorf("then %+v", second)
		}
	})
}

func TestImportStopsWhileInputIsIdle(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		stop, end := context.WithCancel(t.Context())
		pool := startSenders(stop, maxSenders, httpapi.Client{}, Flags{})
		end()
		<-pool.Results // if a sender does not stop, synctest reports a deadlock
	})
}
