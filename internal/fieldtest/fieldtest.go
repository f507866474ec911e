// Package fieldtest lets a test check that a conversion keeps every field of a struct. It finds the fields by
// reflection, so the test also covers those that are added later.
package fieldtest

import (
	"fmt"
	"hash/crc32"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"
)

// blank is a value that has yet to be filled.
type blank struct {
	path  string // such as "Before.Group"
	value reflect.Value
}

// Filled returns a struct in which every field, apart from those named in except, has its own value that is not zero.
// A value depends only on the field's name, so two types agree in the fields that they share.
func Filled[T any](except ...string) T {
	var filled T
	blanks := []blank{{value: reflect.ValueOf(&filled).Elem()}}
	for len(blanks) > 0 {
		next := blanks[0]
		blanks = blanks[1:]
		if !slices.Contains(except, next.path) {
			blanks = append(blanks, fill(next.path, next.value)...)
		}
	}

	return filled
}

// fill sets a simple value. Of a composite one, it returns the parts.
func fill(path string, v reflect.Value) (parts []blank) {
	number := 1 + int64(crc32.ChecksumIEEE([]byte(path)))

	switch {
	case path == "Attributes": // must be a JSON object, as a string or as bytes
		v.Set(reflect.ValueOf(`{"key":"value"}`).Convert(v.Type()))
	case v.Type() == reflect.TypeFor[time.Time]():
		v.Set(reflect.ValueOf(time.UnixMilli(number)))
	case v.Kind() == reflect.String:
		v.SetString("the-" + strings.ToLower(path))
	case v.Kind() == reflect.Bool:
		v.SetBool(true)
	case v.CanInt():
		v.SetInt(number)
	case v.CanUint():
		v.SetUint(uint64(number))
	case v.Kind() == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		return []blank{{path: path, value: v.Elem()}}
	case v.Kind() == reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		return []blank{{path: path, value: v.Index(0)}}
	case v.Kind() == reflect.Array:
		for i := range v.Len() {
			parts = append(parts, blank{path: fmt.Sprint(path, i), value: v.Index(i)})
		}
		return parts
	case v.Kind() == reflect.Struct:
		for field, value := range v.Fields() {
			parts = append(parts, blank{path: strings.TrimPrefix(path+"."+field.Name, "."), value: value})
		}
		return parts
	}

	if v.IsZero() {
		panic(fmt.Sprintf("fieldtest: cannot fill the field %s of type %v", path, v.Type()))
	}

	return nil
}

// Check fails the test for each field of want that is missing or different in got, apart from those named in except.
// The two structs may have different types. step names the conversion that has produced got.
func Check(t testing.TB, step string, got, want any, except ...string) {
	t.Helper()

	all := reflect.ValueOf(want)
	for i := range all.NumField() { // an iterator would hide the caller's line from t.Helper
		field, wanted := all.Type().Field(i), all.Field(i)
		found := reflect.ValueOf(got).FieldByName(field.Name)
		switch {
		case slices.Contains(except, field.Name):
		case !found.IsValid():
			t.Errorf("%s: %T lacks the field %s of %T", step, got, field.Name, want)
		case text(found) != text(wanted):
			t.Errorf("%s: the field %s is %q, want %q", step, field.Name, text(found), text(wanted))
		}
	}
}

// text returns a value in a form that does not depend on how its struct represents it: a pointer counts as its target,
// bytes as a string, and a time as Unix milliseconds.
func text(v reflect.Value) string {
	v = reflect.Indirect(v)
	if !v.IsValid() {
		return "nil"
	}
	if at, isTime := v.Interface().(time.Time); isTime {
		return fmt.Sprint(at.UnixMilli())
	}
	if v.Kind() == reflect.Slice && v.Type().Elem().Kind() == reflect.Uint8 {
		return string(v.Bytes())
	}

	return fmt.Sprint(v)
}
