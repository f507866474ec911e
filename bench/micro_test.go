package main

import (
	"testing"

	"tandem/bench/check"
)

func TestEachOperationHasItsBoundOnNodes(t *testing.T) {
	bounds := map[string]int{"get": 2, "create": 2, "update": 2, "delete": 2, "count": 5, "list": 5,
		"count-by": 5, "list-by": 5, "search": 5}
	touched := map[string]map[int]uint64{}
	for kind, bound := range bounds {
		touched[kind] = map[int]uint64{bound: 100}
	}
	if text, v := judgeTouched(9, touched); v.Code != check.ExitPass {
		t.Errorf("%s: got %v, want a pass", text, v.Reasons)
	}

	for kind, bound := range bounds {
		good := touched[kind]
		for _, touched[kind] = range []map[int]uint64{nil, {bound: 100, bound + 1: 1}} {
			if text, v := judgeTouched(9, touched); v.Code != check.ExitAssert || len(v.Reasons) != 1 {
				t.Errorf("%s: got %v, want only %s to fail", text, v.Reasons, kind)
			}
		}
		touched[kind] = good
	}

	touched["get"] = map[int]uint64{1: 100}
	if text, v := judgeTouched(9, touched); v.Code != check.ExitAssert {
		t.Errorf("%s: gets without confirmations have passed", text)
	}
}
