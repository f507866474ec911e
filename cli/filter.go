package cli

import (
	"errors"
	"fmt"
	"io"
	"net/url"
	"reflect"
	"strconv"
	"strings"

	"github.com/alecthomas/kong"

	"tandem/client/httpapi"
	"tandem/wire/api"
)

// soughtEmail is an email to search for. It cannot be set to "", so an unset shell variable does not select all users.
type soughtEmail string

func parseSoughtEmail(text string) (soughtEmail, error) {
	if _, bad := api.ParseFilter(url.Values{"email": {text}}); len(bad) > 0 {
		return "", errors.New(bad[0].Detail)
	}

	return soughtEmail(text), nil
}

// searchFlags select the users of a list, a count or an export. The tag parameter names a flag's row in api.Parameters.
// The flag for an attribute is not --attribute, because one more letter would make it another flag of these commands.
type searchFlags struct {
	Filter        *exactText  `parameter:"filter" help:"Only the users that match this filter, such as 'attributes.plan!=free AND group<7'." placeholder:"FILTER" env:"-"`
	Email         soughtEmail `parameter:"email" help:"Only the users with this email, ignoring ASCII case. Needs the email index, or unique emails." placeholder:"EMAIL" env:"-"`
	Group         *decimal    `parameter:"group" help:"Only the users of this group. By itself, it needs the group index." placeholder:"N" env:"-"`
	Search        *exactText  `parameter:"q" help:"Only the users whose name or email contains these words, ignoring case and accents." short:"q" placeholder:"TEXT" env:"-"`
	Where         []exactText `parameter:"attributes.*" help:"Only the users whose attribute KEY is TEXT, or is an array that contains it. Repeatable." placeholder:"KEY=TEXT" sep:"none" env:"-"`
	CreatedAfter  *exactText  `parameter:"created_after" help:"Only the users created after this RFC 3339 time, or the start of this date in UTC." placeholder:"TIME" env:"-"`
	CreatedBefore *exactText  `parameter:"created_before" help:"Only the users created before this time, written as for --created-after." placeholder:"TIME" env:"-"`
	UpdatedAfter  *exactText  `parameter:"updated_after" help:"Only the users last updated after this time, written as for --created-after." placeholder:"TIME" env:"-"`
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

	var single []string
	for _, flag := range parsed.Flags() {
		if flag.Tag.Has("parameter") && !flag.IsSlice() {
			single = append(single, flag.Name)
		}
	}

	return refuseRepeats(parsed, single...)
}

// showingWarnings returns a client that prints the gateway's warning about a query once, although every page has it.
// Only one goroutine may use the client.
func showingWarnings(gateway httpapi.Client, log io.Writer) httpapi.Client {
	shown := false

	return httpapi.WithWarnings(gateway, func(text string) {
		if !shown {
			fmt.Fprintln(log, "warning:", printable(text))
		}
		shown = true
	})
}

// scanFlags are the flags of a list and a count about scans.
type scanFlags struct {
	NoScan bool `help:"Fail instead of scanning all users for lack of an index." env:"-"`
}

// withScanFlags adds the parameter of the flags to a query.
func withScanFlags(query url.Values, flags scanFlags) url.Values {
	if flags.NoScan {
		query.Set("scan", "false")
	}

	return query
}

// showingSources returns a client that prints what serves a query with a condition or an order, and again if a later
// page has another source. Only one goroutine may use it.
func showingSources(gateway httpapi.Client, log io.Writer) httpapi.Client {
	shown := map[string]bool{"shards": true}

	return httpapi.WithSources(gateway, func(source string, scan api.ScanReason) {
		if scan.Code != "" {
			source += " (" + scan.Code + "): " + scan.Detail
		}
		if !shown[source] {
			fmt.Fprintln(log, "source:", printable(source))
		}
		shown[source] = true
	})
}

// scans reports whether any filter needs a scan.
func (flags searchFlags) scans() bool { return api.SearchParametersIn(searchQuery(flags)) != nil }

// searchQuery returns a new query with the parameter of each flag that is given.
func searchQuery(flags searchFlags) url.Values {
	query := url.Values{}
	all := reflect.ValueOf(flags)
	for i := range all.NumField() {
		if all.Field(i).IsZero() {
			continue
		}

		name := all.Type().Field(i).Tag.Get("parameter")
		switch value := all.Field(i).Interface().(type) {
		case *exactText:
			query.Set(name, string(*value))
		case soughtEmail:
			query.Set(name, string(value))
		case *decimal:
			query.Set(name, strconv.FormatInt(int64(*value), 10))
		case []exactText: // each KEY replaces the * in the name
			for _, pair := range value {
				key, text, _ := strings.Cut(string(pair), "=")
				query.Add(strings.TrimSuffix(name, "*")+key, text)
			}
		}
	}

	return query
}
