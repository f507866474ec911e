package loop

import (
	"bytes"
	"fmt"
	"strconv"
)

const (
	// Ids and groups have a fixed number of digits, so a user without attributes has 97 bytes as JSON.
	firstID      = 1_000_000_000
	firstVersion = 100_000
	versionCount = 900_000
)

// User is one version of a user. An update changes its group, and an account's number of logins.
type User struct {
	ID, Name, Email string
	Group           int64

	// These JSON objects are nil unless the user is an account.
	Attributes []byte
	Patch      []byte // the attributes that differ between versions
}

// SmallUser returns a version of the n-th user, without attributes.
func SmallUser(n, version int) User {
	id := append(make([]byte, 0, 32), "bench-"...)
	id = strconv.AppendInt(id, int64(firstID+n), 10)
	return User{ID: string(id), Name: "Ada Lovelace", Email: "ada.lovelace@example.org",
		Group: int64(firstVersion + version%versionCount)}
}

// asAccount completes a user with the result of AppendAccount.
func asAccount(u User, attributes []byte, logins int) User {
	u.Email, u.Attributes = u.ID+"@example.org", attributes
	u.Patch = []byte(`{"logins":` + strconv.Itoa(logins) + "}")
	return u
}

// AppendJSON appends a user exactly as Tandem returns it.
func AppendJSON(b []byte, u User) []byte {
	for _, text := range [...]string{`{"id":"`, u.ID, `","name":"`, u.Name, `","email":"`, u.Email, `","group":`} {
		b = append(b, text...)
	}
	b = strconv.AppendInt(b, u.Group, 10)
	if u.Attributes != nil {
		b = append(append(b, `,"attributes":`...), u.Attributes...)
	}
	return append(b, '}')
}

// Check returns an error if a store has returned another user than want.
func Check(got, want User) error {
	sameFields := got.ID == want.ID && got.Name == want.Name && got.Email == want.Email && got.Group == want.Group
	if sameFields && bytes.Equal(got.Attributes, want.Attributes) {
		return nil
	}
	return fmt.Errorf("got %s, want %s", AppendJSON(nil, got), AppendJSON(nil, want))
}
