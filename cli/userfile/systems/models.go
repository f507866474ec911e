package systems

import (
	"fmt"
	"slices"
	"strings"

	"tandem/cli/userfile/members"
	"tandem/internal/shell"
)

const (
	// ModelKey is the member that names a record's table in a dump of Django.
	ModelKey = "model"

	// defaultModel is in a dump only if the project has no user model of its own.
	defaultModel = "auth.user"
	accountSigns = "password+last_login|password+date_joined|password+username+email"

	maxModels = 1000
)

// Models is the state of choosing the one model of a dump that has the accounts.
type Models struct {
	Chosen    string
	IsGuessed bool // a later model may have the same claim
	Skipped   []string
}

// TakeModel reports whether a lifted record is an account, with any note for the user. It fails if only the user can
// choose the model.
func TakeModel(m *Models, system System, record []members.Member) (isAccount bool, note string, err error) {
	i := members.Index(record, ModelKey)
	if i < 0 {
		return true, "", nil
	}
	model := strings.ToLower(members.Text(record[i].Value))
	if model == m.Chosen {
		return true, "", nil
	}

	titles := members.Names(record)
	isNamedSo := model == defaultModel || (strings.HasSuffix(model, "user") && slices.Contains(titles, PasswordKey))
	isSimilar := isNamedSo || HasSigns(titles, accountSigns)
	isCandidate := isSimilar && !HasSigns(titles, system.NotAccounts)
	wasSkipped := slices.Contains(m.Skipped, model)

	switch {
	case isCandidate && m.IsGuessed:
		return false, "", fmt.Errorf("the models %.60q and %.60q both look like accounts; give the project's "+
			"AUTH_USER_MODEL with --model", m.Chosen, model)
	case isCandidate && m.Chosen == "" && wasSkipped:
		return false, "", fmt.Errorf("only some records of %.60q look like accounts; --model %s reads all", model,
			shell.Word(model))
	case isCandidate && m.Chosen == "":
		m.Chosen, m.IsGuessed = model, model != defaultModel
		return true, fmt.Sprintf("reading the model %.60q, and no other; --model chooses another", model), nil
	case wasSkipped || len(m.Skipped) == maxModels:
		return false, "", nil
	case isSimilar:
		note = fmt.Sprintf("skipping the model %.60q, although its fields are like an account's", model)
	}
	m.Skipped = append(m.Skipped, model)

	return false, note, nil
}
