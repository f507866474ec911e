//go:build ignore

package e2e

import "testing"

func TestUniqueValuesInBrowser(t *testing.T) {
	plan := planTest(t, 3)
	plan.Indexes = "email:unique,attributes.login+each:unique,created,attributes.<b>x"
	c := startPlan(t, plan)
	c.eventually(201, "POST", "/api/user", withLogin("a", "ada@example.org", `["ada","apple-id:1"]`))
	c.eventually(201, "POST", "/api/user", withLogin("b", "not-ada@example.org", `["b","github:7100"]`))

	b := openBrowser(t, "http://"+plan.HTTP+"/")
	b.says("unique", "Unique: login, email · Field indexes: <b>x, created")
	b.find("da@example.org")
	b.lists("a", "b")
	b.find("apple-id:1")
	b.lists("a")
	b.find("github:7100")
	b.lists("b")
	for _, unknown := range []string{"github:9999", "apple-id:2", "google.com:55"} {
		b.find(unknown)
		b.lists()
		b.says("page", "No users match")
		b.find("attributes.login:b")
		b.lists("b")
	}
	b.find("email:*")
	b.lists("a", "b")
	b.find("ADA@example.org") // a scan for the text would find both users
	b.says("page", "1–1 of 1 user")
	b.lists("a")

	b.press("#new")
	for _, step := range []struct{ id, email, attributes, field, says string }{
		{"c", "ada@example.org", "", "email", "another user"},
		{"c", "c@example.org", `{"login":"ada"}`, "attributes", "another user"},
		{"c", "c@example.org", `{"login":["c","b"]}`, "attributes", `Another user has "b" in login.`},
		{"c", "c@example.org", `{"login":[7]}`, "attributes", "at most 16 strings"},
		{"a", "c@example.org", "", "id", "exists"},
	} {
		b.submit(map[string]string{"id": step.id, "email": step.email, "attributes": step.attributes})
		b.says("refused", step.says)
		b.becomes("document.querySelectorAll('[aria-invalid]').length === 1 && document.activeElement.name === '" +
			step.field + "' && document.activeElement.matches('label:has(+ #refused) [aria-invalid]')")
	}
	b.shoot("unique")
	b.submit(map[string]string{"id": "c"})
	b.says("said", "c saved")
}
