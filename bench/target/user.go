package target

import (
	"encoding/json"

	"tandem/bench/workload"
)

// JSONUser is a user as it appears in the REST API.
type JSONUser struct {
	workload.User
	Attributes json.RawMessage `json:"attributes,omitzero"`
}

// ToJSON prepares a user for encoding.
func ToJSON(u workload.User) JSONUser {
	if u.Attributes == "" {
		return JSONUser{User: u}
	}
	return JSONUser{u, json.RawMessage(u.Attributes)}
}

// fromJSON converts a decoded user.
func fromJSON(j JSONUser) workload.User {
	j.User.Attributes = string(j.Attributes)
	return j.User
}

// decodeUsers decodes a page of users.
func decodeUsers(body []byte) ([]workload.User, error) {
	var page []JSONUser
	err := json.Unmarshal(body, &page)

	users := make([]workload.User, len(page))
	for i := range page {
		users[i] = fromJSON(page[i])
	}
	return users, err
}

// partialUser is the body of an update, which omits the unchanged fields.
type partialUser struct {
	ID         string          `json:"id"`
	Name       string          `json:"name,omitempty"`
	Email      string          `json:"email,omitempty"`
	Group      int64           `json:"group,omitzero"`
	Attributes json.RawMessage `json:"attributes,omitzero"`

	Increment map[string]any   `json:"increment,omitzero"`
	Add       map[string][]any `json:"add,omitzero"`
	Remove    map[string][]any `json:"remove,omitzero"`
}

// updateOf returns the body of an update.
func updateOf(op workload.Operation) partialUser {
	u, c := ToJSON(op.User), op.Change
	body := partialUser{ID: u.ID, Name: u.Name, Email: u.Email, Group: u.Group, Attributes: u.Attributes}
	if c.Credits != 0 {
		body.Increment = map[string]any{workload.CreditsField: c.Credits}
	}
	if c.Add != "" {
		body.Add = map[string][]any{workload.RolesField: {c.Add}}
		body.Remove = map[string][]any{workload.RolesField: {c.Remove}}
	}
	return body
}
