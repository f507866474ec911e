package router

import (
	"bufio"
	"bytes"
	"testing"
	"testing/synctest"

	"tandem/wire"
)

func TestNoResponseOvertakesPrivateKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		codec := wire.NewCodec()
		frames := codec.AppendFrame(nil, &wire.Message{Kind: wire.Private, Revision: 9, Text: "pin totp"})
		frames = codec.AppendFrame(frames, &wire.Message{Kind: wire.Outcome, ID: 1})

		reports, responses := make(chan viewReport, 1), make(chan []*wire.Message, 1)
		go readLink(&Link{viewReports: reports}, session{in: bufio.NewReader(bytes.NewReader(frames)), codec: codec},
			responses, make(chan error, 1), nil)
		synctest.Wait()

		report := <-reports
		if len(responses) > 0 || len(report.private.Keys) != 2 {
			t.Errorf("got %d batches of responses before %+v was adopted", len(responses), report.private)
		}
		close(report.adopted)
		<-responses
	})
}
