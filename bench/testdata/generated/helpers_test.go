// "make openapi-test" copies these tests into a module with freshly generated clients.
package main

import (
	"encoding/json"
	"fmt"
	"testing"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// as returns the result of a call, which must be a response of type T.
func as[T any](response any, err error) T {
	typed, ok := must(response, err).(T)
	if !ok {
		panic(fmt.Sprintf("got %T %+[1]v, want %T", response, typed))
	}
	return typed
}

// next decodes one line of a stream.
func next[T any](lines *json.Decoder) T {
	var line T
	return *must(&line, lines.Decode(&line))
}

func equal[T comparable](t *testing.T, got, want T) {
	t.Helper()
	if got != want {
		t.Fatalf("got %v, want %v", got, want)
	}
}
