package system

import "strconv"

// Keys and versions have a fixed number of digits, so that all values have the same size.
const (
	firstKey     = 1_000_000_000
	versionCount = 900_000
	firstVersion = 100_000
)

// Key returns the id of the n-th user.
func Key(n int) string {
	b := append(make([]byte, 0, 32), "bench-"...)
	return string(strconv.AppendInt(b, int64(firstKey+n), 10))
}

// AppendValue appends a version of a user as JSON, exactly as Tandem returns it. The version number is encoded in the
// field group.
func AppendValue(b []byte, key string, version int) []byte {
	b = append(b, `{"id":"`...)
	b = append(b, key...)
	b = append(b, `","name":"Ada Lovelace","email":"ada.lovelace@example.org","group":`...)
	b = strconv.AppendInt(b, int64(firstVersion+version%versionCount), 10)
	return append(b, '}')
}
