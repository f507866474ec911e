package e2e

import (
	"strings"
	"testing"
)

func TestCommandsChangeUsersByFilter(t *testing.T) {
	t.Parallel()
	c := startTest(t, 3)
	c.addAccounts(12)
	c.mustTandem("private", "add", "customer")
	c.mustTandem("index", "create", "email", "--unique", "--per-group", "--ignore-case")

	for _, step := range []struct {
		args string
		code int
		says string
	}{
		{"delete --yes --filter=attributes.verified!=True", 1, "read as a text"},
		{"list --fields=attributes.customer", 0, "attributes.customer is private"},
		{"update --yes --filter=group=0 --email=ß@example.org", 5, "1 updated, 0 skipped, 2 rejected"},
		{"get SS@example.org", 0, "ß@example.org"},

		{`update --yes --filter=group=1 --attributes={"customer":null} -o json`, 0, "3 updated"},
		{`update --yes --filter=group=1 --attributes={"customer":null}`, 0, "nothing to update"},
		{"update --yes --filter=group=2 --attributes=null --private", 1, "null is not allowed"},
		{"delete --yes --filter=attributes.customer!=7", 1, "attributes.customer is a text"},
		{"delete --dry-run --filter=attributes.customer!=7 --private -o json", 0, "(private)"},
		{"update --yes --filter=-attributes.customer:* --name=Guest", 0, "3 updated"},
		{"count --filter=attributes.customer:*", 0, "9\n"},
		{`update --yes --filter=group=2 --attributes={"customer":null}`, 0, "3 updated"},
		{"delete --yes --filter=attributes.customer:*", 0, "6 deleted"},
	} {
		command := c.tandemCommand(strings.Fields("user " + step.args)...)
		out, err := command.CombinedOutput()
		showsSecret := strings.Contains(string(out), "cus_")
		if command.ProcessState.ExitCode() != step.code || !strings.Contains(string(out), step.says) || showsSecret {
			t.Errorf("%s: got %v, want exit code %d, %q and no secret:\n%s", step.args, err, step.code, step.says, out)
		}
	}
}
