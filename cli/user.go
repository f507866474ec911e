package cli

import (
	"cmp"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"io"
	"net/url"
	"reflect"
	"regexp"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/alecthomas/kong"
	"github.com/google/uuid"

	"tandem/cli/internal/command"
	"tandem/client/httpapi"
	"tandem/internal/proc"
	"tandem/internal/shell"
	"tandem/shard/attributes"
	"tandem/wire/api"
)

// userCommands is the grammar of "tandem user". The flags that choose or describe users ignore the environment.
// Otherwise TANDEM_NAME, which names a node, would set --name and rename a user.
type userCommands struct {
	httpapi.Flags
	outputFlags
	Meta    bool `help:"Also show when each user was created and last updated." env:"-"`
	Private bool `help:"Show the private attributes. The token needs the permission private." env:"-"`

	Get    getFlags    `cmd:"" help:"Show a user, its attributes and its ETag."`
	Create createFlags `cmd:"" help:"Create a user."`
	Update updateFlags `cmd:"" help:"Change the given fields of a user, or of all that match a filter."`
	Delete deleteFlags `cmd:"" help:"Delete a user, or all that match a filter."`
	Erase  eraseFlags  `cmd:"" help:"Delete users for good, so that no restore or undo brings them back."`
	List   listFlags   `cmd:"" help:"List users."`
	Count  countFlags  `cmd:"" help:"Print the number of users."`
}

// The exit codes of "tandem user", beside 0, command.Failed and ExitUnreachable.
const (
	exitNotFound = 4
	exitConflict = 5
	exitDenied   = 6
)

// Help returns the details that kong prints for the command.
func (userCommands) Help() string {
	return "Exit code: 0 done, 1 invalid request, 3 the gateway or the user's shard is unavailable, 4 no such user, " +
		"5 the user exists, --if or --if-match does not hold, another user has a value that must be unique, or several " +
		"have the email to get, 6 the token is missing or insufficient, 80 invalid flags. An update or delete with " +
		"--filter also has: 1 not confirmed or the filter is doubtful, 2 incomplete, 5 some users no longer matched " +
		"or were rejected."
}

// ProvideClient is called by kong, which passes the result to the subcommand's Run.
func (user userCommands) ProvideClient() (httpapi.Client, error) {
	gateway, err := newClient(user.Flags, command.RequestTimeout)
	if user.Meta {
		gateway = httpapi.WithMeta(gateway)
	}
	if user.Private {
		gateway = httpapi.WithPrivate(gateway)
	}

	return gateway, err
}

// getFlags are the flags of "tandem user get".
type getFlags struct {
	User idOrEmail `arg:"" name:"id-or-email" help:"Id or email of the user. An email takes a scan, unless emails are indexed or unique."`
}

// idOrEmail names a user in one of two ways. They cannot be confused, because no id contains an @.
type idOrEmail struct {
	id    userID
	email soughtEmail
}

func parseIDOrEmail(text string) (user idOrEmail, err error) {
	if strings.Contains(text, "@") {
		user.email, err = parseSoughtEmail(text)
	} else {
		user.id, err = parseUserID(text)
	}

	return user, err
}

// Run runs "tandem user get".
func (flags getFlags) Run(std command.Streams, user *userCommands, gateway httpapi.Client) error {
	id, email := string(flags.User.id), string(flags.User.email)
	if email != "" {
		owner, err := findOnlyOwner(gateway, email)
		if err != nil {
			return err
		}
		id, email = owner.ID, owner.Email // a constraint that ignores case also finds other spellings
	}

	found, err := httpapi.GetUser(gateway, id)
	switch {
	case err != nil:
		return requestFailure(err)
	case email != "" && !strings.EqualFold(found.Email, email):
		return command.Exit(exitNotFound, fmt.Errorf("user %q no longer has the email %q", id, email))
	}

	private, err := privateKeysToList(gateway, user)
	if err != nil {
		return err
	}

	return printUser(std.Out, user, found, private)
}

// privateKeysToList returns the keys that the output must list in meta.private, so that an import keeps them private.
// A write asks first, so that it does not fail after it has been applied.
func privateKeysToList(gateway httpapi.Client, user *userCommands) ([]string, error) {
	if !user.Private || user.Output != "json" {
		return nil, nil
	}

	keys, err := httpapi.PrivateKeys(gateway)
	if err != nil {
		return nil, requestFailure(err)
	}

	return keys, nil
}

// findOnlyOwner returns the user that has an email. It fails unless there is exactly one.
func findOnlyOwner(gateway httpapi.Client, email string) (api.User, error) {
	selection := "--email " + shell.Quote(email)
	owners, _, err := httpapi.ReadUsers(gateway, url.Values{"email": {email}, "limit": {"2"}})

	// A filter needs no index. It comes second, because it may scan all users.
	switch httpapi.ProblemOf(err).Code {
	case api.CodeNoIndex, api.CodeIndexBuilding, api.CodeNotVerified:
		filter, _ := api.BindFilter("email=?", []any{email}) // a soughtEmail is valid UTF-8
		owners, _, err = httpapi.ReadUsers(gateway, url.Values{"filter": {filter}, "limit": {"2"}})
		selection = "--filter " + shell.Quote(filter)
	}

	switch {
	case err != nil:
		return api.User{}, requestFailure(err)
	case len(owners) == 0:
		return api.User{}, command.Exit(exitNotFound, fmt.Errorf("no user has the email %q", email))
	case len(owners) > 1:
		return api.User{}, command.Exit(exitConflict, fmt.Errorf("several users have this email; list them with: %s user "+
			"list %s", proc.Program(), printable(selection)))
	}

	return owners[0], nil
}

// createFlags are the flags of "tandem user create".
type createFlags struct {
	ID    *userID   `arg:"" optional:"" help:"Id of the user. The default is a new UUID."`
	Name  exactText `help:"Name of the user." required:"" placeholder:"NAME" env:"-"`
	Email exactText `help:"Email address of the user." required:"" placeholder:"EMAIL" env:"-"`
	Group decimal   `help:"Group of the user, a 64-bit integer." required:"" placeholder:"N" env:"-"`

	Attributes jsonObject `help:"Attributes of the user, as a JSON object." placeholder:"JSON" env:"-"`
}

// Run runs "tandem user create".
func (flags createFlags) Run(std command.Streams, parsed *kong.Context, user *userCommands,
	gateway httpapi.Client) error {
	warnOfAttributes(parsed, flags.Attributes, std.Log)

	private, err := privateKeysToList(gateway, user)
	if err != nil {
		return err
	}

	id := cmp.Or((*string)(flags.ID), new(uuid.NewString()))
	created, err := httpapi.CreateUser(gateway, httpapi.Fields{ID: id, Name: (*string)(&flags.Name),
		Email: (*string)(&flags.Email), Group: (*int64)(&flags.Group), Attributes: flags.Attributes.value()})
	if errors.Is(err, httpapi.ErrUncertain) && flags.ID == nil {
		err = fmt.Errorf("%w; look for the id %s", err, *id)
	}
	if err != nil {
		return requestFailure(err)
	}

	return printUser(std.Out, user, created, private)
}

// selectionFlags choose the users of an update or a delete.
type selectionFlags struct {
	ID      userID     `arg:"" optional:"" help:"Id of the user, unless --filter is given."`
	If      *exactText `help:"Write a user only if it matches this filter, such as 'attributes.credits>=5'." placeholder:"FILTER" env:"-"`
	IfMatch entityTag  `help:"Fail unless the user still has this ETag." placeholder:"ETAG" env:"-"`
	Filter  *exactText `help:"Write all users that match this filter, after a confirmation." placeholder:"FILTER" env:"-"`
	Yes     bool       `help:"With --filter, do not ask." env:"-"`
	DryRun  bool       `help:"With --filter, only show the number of matches and a sample." env:"-"`

	TrustFilter bool `help:"Go on despite an unknown path or a doubtful filter." env:"-"`
}

// Validate is called by kong.
func (flags selectionFlags) Validate(parsed *kong.Context) error {
	byFilter := flags.Filter != nil

	switch {
	case byFilter == (flags.ID != ""):
		return errors.New("expected either an id or --filter; put a filter that has spaces in quotes")
	case byFilter && strings.TrimSpace(string(*flags.Filter)) == "": // probably an unset shell variable
		return errors.New("--filter: expected a condition; to select all users, write 'id:*'")
	case flags.If != nil && strings.TrimSpace(string(*flags.If)) == "":
		return errors.New("--if: expected a condition")
	case byFilter && flags.IfMatch != "":
		return errors.New("--if-match needs an id; --filter always skips the users that no longer match")
	case !byFilter && (flags.Yes || flags.DryRun):
		return errors.New("--yes and --dry-run need --filter")
	}

	if refuseRepeats(parsed, "if") != nil {
		return errors.New("--if can be given only once; join the conditions with AND")
	}

	return refuseRepeats(parsed, "filter")
}

// conditionOf returns the filter that a user must match when it is written, or "" if there is none.
func conditionOf(flags selectionFlags) string {
	if flags.Filter != nil && flags.If != nil {
		return fmt.Sprintf("(%s) AND (%s)", *flags.Filter, *flags.If)
	}

	return string(*cmp.Or(flags.Filter, flags.If, new(exactText))) // as it is, because it may be at the limits
}

// updateFlags are the flags of "tandem user update". A nil flag leaves that field of the user unchanged.
type updateFlags struct {
	selectionFlags
	Name       *exactText `help:"New name." placeholder:"NAME" env:"-"`
	Email      *exactText `help:"New email address." placeholder:"EMAIL" env:"-"`
	Group      *decimal   `help:"New group." placeholder:"N" env:"-"`
	Attributes jsonObject `help:"JSON object to merge into the attributes. A key with the value null is removed." placeholder:"JSON" env:"-"`

	Increment []amount  `help:"Add to a number, as in attributes.credits=-5. The update must make --filter false. Repeatable." placeholder:"PATH=N" sep:"none" env:"-"`
	Add       []element `help:"Append to an array unless it has the value, as in attributes.roles=editor. The value is JSON, or else a text. Repeatable." placeholder:"PATH=VALUE" sep:"none" env:"-"`
	Remove    []element `help:"Remove a value from an array. Repeatable." placeholder:"PATH=VALUE" sep:"none" env:"-"`
}

// dottedKey matches a key that looks like a path, unlike the URLs that some systems use as keys.
var dottedKey = regexp.MustCompile(`^\w+(\.\w+)+$`)

// warnOfAttributes names likely slips in --attributes. They are no errors, because released scripts may rely on them.
func warnOfAttributes(parsed *kong.Context, object jsonObject, log io.Writer) {
	if refuseRepeats(parsed, "attributes") != nil {
		fmt.Fprintln(log, "warning: only the last --attributes is used; put all keys in one JSON object")
	}
	for _, key := range changedKeys(httpapi.Fields{Attributes: object.value()}) {
		if dottedKey.MatchString(key) {
			fmt.Fprintf(log, `warning: %q is read as one key; write a path as in {"address":{"city":"Oslo"}}`+"\n", key)
		}
	}
}

// Run runs "tandem user update".
func (flags updateFlags) Run(std command.Streams, parsed *kong.Context, user *userCommands,
	gateway httpapi.Client) error {
	hasOperation := len(flags.Increment)+len(flags.Add)+len(flags.Remove) > 0
	setsField := flags.Name != nil || flags.Email != nil || flags.Group != nil
	if !setsField && !hasOperation && flags.Attributes == "" {
		return errors.New("nothing to change: give --name, --email, --group, --attributes, --increment, --add or --remove")
	}

	if flags.Attributes == attributes.RemoveAll { // jq prints that for a missing field
		return errors.New(`--attributes: null is not allowed; name the keys to remove, as in '{"role":null}'`)
	}

	warnOfAttributes(parsed, flags.Attributes, std.Log)

	change, err := changeOf(flags)
	if err != nil {
		return err
	}
	write := bulkWrite{Op: bulkUpdate, User: change}
	if flags.Filter != nil {
		return runBulk(std, user, flags.selectionFlags, write)
	}
	if err := checkOne(std, user, flags.selectionFlags, write); err != nil {
		return err
	}

	private, err := privateKeysToList(gateway, user)
	if err != nil {
		return err
	}

	change.ID = (*string)(&flags.ID)
	gateway = httpapi.WithCondition(gateway, conditionOf(flags.selectionFlags))
	updated, err := httpapi.UpdateUser(gateway, change, string(flags.IfMatch))
	switch {
	case errors.Is(err, httpapi.ErrUncertain) && hasIncrement(change): // even a rejection may follow an applied attempt
		text := printable(err.Error()) + "; read the user to find out, because a second increment would count too"
		return command.Exit(ExitUnreachable, errors.New(text))
	case err != nil:
		return requestFailure(err)
	}

	return printUser(std.Out, user, updated, private)
}

// deleteFlags are the flags of "tandem user delete".
type deleteFlags struct{ selectionFlags }

// Run runs "tandem user delete".
func (flags deleteFlags) Run(std command.Streams, user *userCommands, gateway httpapi.Client) error {
	if flags.Filter != nil {
		return runBulk(std, user, flags.selectionFlags, bulkWrite{Op: bulkDelete})
	}
	if err := checkOne(std, user, flags.selectionFlags, bulkWrite{Op: bulkDelete}); err != nil {
		return err
	}

	gateway = httpapi.WithCondition(gateway, conditionOf(flags.selectionFlags))
	if err := httpapi.DeleteUser(gateway, string(flags.ID), string(flags.IfMatch)); err != nil {
		return requestFailure(err)
	}

	format := "deleted %s\n"
	if user.Output == "json" {
		format = `{"id":"%s","deleted":true}` + "\n" // a valid id needs no escapes
	}
	_, err := fmt.Fprintf(std.Out, format, flags.ID)

	return err
}

// countFlags are the flags of "tandem user count".
type countFlags struct {
	searchFlags
	scanFlags
}

// Run runs "tandem user count".
func (flags countFlags) Run(std command.Streams, user *userCommands, gateway httpapi.Client) error {
	gateway = showingSources(showingWarnings(gateway, std.Log), std.Log)
	count, err := httpapi.CountUsers(gateway, withScanFlags(searchQuery(flags.searchFlags), flags.scanFlags))
	if err != nil {
		return requestFailure(err)
	}

	format := "%d\n"
	if user.Output == "json" {
		format = `{"count":%d}` + "\n"
	}
	_, err = fmt.Fprintf(std.Out, format, count)

	return err
}

// The types of the values that "tandem user" takes. Kong's own decoders would misread some of them.
type (
	userID     string // validated locally, because an id such as "count" or "" would address another REST route
	exactText  string // text that must be valid UTF-8; kong would silently replace invalid bytes
	decimal    int64  // an integer in base 10; kong would read 010 as octal
	entityTag  string // an ETag in quotes, as the If-Match header needs it
	jsonObject string // attributes or a merge patch, in normal form; "" if the flag is not given
)

// value returns the JSON to send, or nil for none.
func (object jsonObject) value() jsontext.Value {
	if object == "" {
		return nil
	}

	return jsontext.Value(object)
}

// valueDecoder returns the option that makes kong decode the type T with a function.
func valueDecoder[T any](parse func(string) (T, error)) kong.Option {
	return kong.TypeMapper(reflect.TypeFor[T](), kong.MapperFunc(func(ctx *kong.DecodeContext, to reflect.Value) error {
		text, err := popValue(ctx.Scan)
		if err != nil {
			return err
		}

		value, err := parse(text)
		to.Set(reflect.ValueOf(value))

		return err
	}))
}

// popValue takes the next argument as a value, even a negative number, which kong would mistake for a short flag.
func popValue(scan *kong.Scanner) (string, error) {
	if _, err := strconv.ParseInt(scan.Peek().String(), 10, 64); err == nil {
		return scan.Pop().String(), nil
	}

	token, err := scan.PopValue("a")

	return token.String(), err
}

func parseUserID(id string) (userID, error) { return userID(id), command.CheckID(id) }

func parseExactText(text string) (exactText, error) {
	if !utf8.ValidString(text) {
		return "", fmt.Errorf("expected UTF-8, found %.80q", text)
	}

	return exactText(text), nil
}

func parseDecimal(text string) (decimal, error) {
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil {
		return 0, fmt.Errorf("expected a 64-bit decimal integer, found %.80q", text)
	}

	return decimal(n), nil
}

func parseJSONObject(text string) (jsonObject, error) {
	normal, fault := attributes.Normalize([]byte(text))
	if fault != nil {
		return "", fmt.Errorf(`%s; write them as in '{"role":"admin"}'`, printable(fault.Error()))
	}

	return jsonObject(normal), nil
}

// parseEntityTag accepts an ETag with or without its quotes, which a shell removes. It rejects an empty ETag, so that
// an unset shell variable does not make a write unconditional.
func parseEntityTag(text string) (entityTag, error) {
	bare := command.BareTag(text)
	list, err := api.ParseTags(`"`+bare+`"`, false)
	if err != nil || len(list.Tags) != 1 {
		return "", fmt.Errorf("expected an ETag such as 1-7-5f3a9c01, found %.80q", text)
	}

	return entityTag(`"` + bare + `"`), nil
}
