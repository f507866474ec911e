package load

import (
	"fmt"
	"math/rand"
	"reflect"
	"testing"
	"testing/quick"

	"tandem/bench/target"
)

// Packing preserves samples and their order.
func TestPackedSamplesRoundTrip(t *testing.T) {
	random, want, packed := rand.New(rand.NewSource(1)), []target.Sample{}, [][]byte{}
	for range 3 {
		some := make([]target.Sample, 5)
		for i := range some {
			value, ok := quick.Value(reflect.TypeFor[target.Sample](), random)
			if !ok {
				t.Fatal("cannot generate a sample")
			}
			some[i] = value.Interface().(target.Sample)
		}
		b, err := pack(some)
		if err != nil {
			t.Fatal(err)
		}
		want, packed = append(want, some...), append(packed, b)
	}
	got, err := unpack(packed[:2], want[10:])
	if err != nil || fmt.Sprintf("%+v", got) != fmt.Sprintf("%+v", want) {
		t.Errorf("error %v, got\n%+v\nwant\n%+v", err, got, want)
	}
	if _, err = unpack([][]byte{{0xc1}}, nil); err == nil {
		t.Error("invalid data was unpacked without an error")
	}
}
