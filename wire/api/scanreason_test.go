package api

import (
	"os"
	"strings"
	"testing"
)

func TestAScanReasonSurvivesItsHeader(t *testing.T) {
	for detail, want := range map[string]string{
		"an index on attributes.a; or b+c": "too_broad; an index on attributes.a; or b+c",
		"år 5%\r\n\x7f\u202e😀":             "too_broad; %C3%A5r 5%25%0D%0A%7F%E2%80%AE%F0%9F%98%80",
	} {
		reason := ScanReason{ScanTooBroad, detail}
		if got := FormatScanReason(reason); got != want {
			t.Errorf("%q: got the header %q, want %q", detail, got, want)
		}
		if got := ParseScanReason(want); got != reason {
			t.Errorf("%q: got %q back", detail, got)
		}
	}
}

func TestALongScanReasonIsCutBetweenCharacters(t *testing.T) {
	header := FormatScanReason(ScanReason{ScanMissingIndex, strings.Repeat("😀", 500)})
	if len(header) > maxScanHeaderBytes+len("%F0%9F%98%80...") {
		t.Errorf("got %d bytes", len(header))
	}
	if got := ParseScanReason(header).Detail; !strings.HasSuffix(got, "😀...") {
		t.Errorf("got %q", got)
	}
}

func TestEachScanCodeIsDescribed(t *testing.T) {
	for _, file := range []string{"../../docs/queries.md", "../../gateway/rest/page/openapi.yaml"} {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, code := range ScanCodes {
			if !strings.Contains(string(text), "`"+code+"`") {
				t.Errorf("add `%s` to %s", code, file)
			}
		}
	}
}
