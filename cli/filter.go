package cli

import (
	"errors"
	"fmt"
	"io"
	"net/url"
	"strconv"
	"strings"

	"github.com/alecthomas/kong"

	"tandem/client/httpapi"
	"tandem/gateway/api"
)

// soughtEmail is an email to search for. It cannot be set to "", so an unset shell variable does not select all users.
type soughtEmail string

func parseSoughtEmail(text string) (soughtEmail, error) {
	if _, bad := api.ParseFilter(url.Values{"email": {text}}); len(bad) > 0 {
		return "", errors.New(bad[0].Detail)
	}

	return soughtEmail(text), nil
}

// searchFlags select the users of a list, a count or an export. The flag for an attribute is not --attribute, because
// one more letter would make it another flag of the same commands.
type searchFlags struct {
	Filter        *exactText  `help:"Only the users that match this filter, such as 'attributes.plan!=free AND group<7'. Scans, unless an index serves it." placeholder:"FILTER" env:"-"`
	Email         soughtEmail `help:"Only the users with this email, ignoring ASCII case. Needs the email index, or unique emails." placeholder:"EMAIL" env:"-"`
	Group         *decimal    `help:"Only the users of this group. Needs the group index, unless another flag selects users too." placeholder:"N" env:"-"`
	Search        *exactText  `help:"Only the users whose name or email contains these words, ignoring case and accents." short:"q" placeholder:"TEXT" env:"-"`
	Where         []exactText `help:"Only the users whose attribute KEY is TEXT, or is an array that contains it. Repeatable." placeholder:"KEY=TEXT" sep:"none" env:"-"`
	CreatedAfter  *exactText  `help:"Only the users created after this RFC 3339 time, or the start of this date in UTC." placeholder:"TIME" env:"-"`
	CreatedBefore *exactText  `help:"Only the users created before this RFC 3339 time, or the start of this date in UTC." placeholder:"TIME" env:"-"`
	UpdatedAfter  *exactText  `help:"Only the users last updated after this RFC 3339 time, or the start of this date in UTC." placeholder:"TIME" env:"-"`
}

// Validate is called by kong. It leaves the values to the gateway, which also rejects an empty text or time.
func (flags searchFlags) Validate(parsed *kong.Context) error {
	if flags.Filter != nil && strings.TrimSpace(string(*flags.Filter)) == "" { // probably an unset shell variable
		return errors.New("--filter: expected a condition; to select all users, omit the flag")
	}
	for _, pair := range flags.Where {
		if !strings.Contains(string(pair), "=") {
			return fmt.Errorf("--where: expected KEY=TEXT, found %.80q", pair)
		}
	}

	return refuseRepeats(parsed, "filter", "email", "group", "search", "created-after", "created-before", "updated-after")
}

// showingWarnings returns a client that prints the gateway's warning about a query once, although every page has it.
// Only one goroutine may use it.
func showingWarnings(gateway httpapi.Client, log io.Writer) httpapi.Client {
	shown := false

	return httpapi.WithWarnings(gateway, func(text string) {
		if !shown {
			fmt.Fprintln(log, "warning:", printable(text))
		}
		shown = true
	})
}

// scans reports whether any filter needs a scan.
func (flags searchFlags) scans() bool {
	indexed := searchFlags{Email: flags.Email, Group: flags.Group}

	return len(searchQuery(flags)) > len(searchQuery(indexed))
}

// searchQuery returns a new query with the parameters of all filters.
func searchQuery(flags searchFlags) url.Values {
	query := url.Values{}
	if flags.Email != "" {
		query.Set("email", string(flags.Email))
	}
	if flags.Group != nil {
		query.Set("group", strconv.FormatInt(int64(*flags.Group), 10))
	}

	for name, value := range map[string]*exactText{"filter": flags.Filter, "q": flags.Search,
		"created_after": flags.CreatedAfter, "created_before": flags.CreatedBefore, "updated_after": flags.UpdatedAfter} {
		if value != nil {
			query.Set(name, string(*value))
		}
	}
	for _, pair := range flags.Where {
		key, text, _ := strings.Cut(string(pair), "=")
		query.Add("attributes."+key, text)
	}

	return query
}
