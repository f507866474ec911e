package cli

import (
	"tandem/cli/internal/command"
	"tandem/cli/internal/importer"
	"tandem/cli/userfile"
	"tandem/client/httpapi"
)

// importFlags are the flags of "tandem import".
type importFlags struct {
	httpapi.Flags
	File        string   `arg:"" help:"File to read, or - for standard input."`
	From        string   `help:"System that exported the file: auth0, firebase, keycloak, cognito, supabase, clerk, kratos, django or pocketbase." enum:",auth0,firebase,keycloak,cognito,supabase,clerk,kratos,django,pocketbase" default:"" placeholder:"SYSTEM" env:"-"`
	Format      string   `help:"ndjson, json, csv, tsv or xlsx. The default is detected from the content." enum:",ndjson,json,csv,tsv,xlsx" default:"" placeholder:"FORMAT"`
	Encoding    string   `help:"Encoding of the file, such as windows-1252. The default is UTF-8." placeholder:"NAME"`
	Map         []string `help:"Where the id, name, email, group, attributes, time created or, with --from, password is: a column as in 'name=Full name', a path as in email=contact.mail, or several as in name=first+last. 'id=' ignores the file's ids. Repeatable." placeholder:"FIELD=COLUMN"`
	Columns     []string `help:"Titles for a table that has no header, such as id,name,email." placeholder:"TITLE" env:"-"`
	Array       string   `help:"Path of the users in a JSON document, such as data.people. The default is detected." placeholder:"PATH" env:"-"`
	Partial     bool     `help:"Accept a file that says it is only a page of a longer list." env:"-"`
	Model       string   `help:"Model of the accounts in a dump of Django, such as shop.user." placeholder:"NAME" env:"-"`
	Omit        []string `help:"Column, top-level JSON field or attribute to leave out. Repeatable." placeholder:"NAME"`
	Public      []string `help:"Attribute to import as public, although it looks like a secret or was private. Repeatable." placeholder:"KEY" env:"-"`
	Private     []string `help:"Attribute to make private for all users, before it is imported. Repeatable." placeholder:"KEY" env:"-"`
	Attributes  bool     `help:"Keep all other columns or JSON fields as attributes."`
	Type        []string `help:"Type of a column or top-level JSON field that becomes an attribute: number, boolean, time, json, array, or numbers or booleans for an array of those, as in logins=number. Repeatable." placeholder:"COLUMN=TYPE" env:"-"`
	Null        []string `help:"Text that stands for no value, such as NULL. Repeatable." placeholder:"TEXT" sep:"none" env:"-"`
	Group       *decimal `help:"Group for the users whose group is missing, empty or null." placeholder:"N" env:"-"`
	KeepCreated bool     `help:"Give the users the creation times that export --meta wrote, or those in --map created=COLUMN."`
	TimeZone    string   `help:"Zone of the times that have none, such as UTC, Europe/Berlin or +01:00." placeholder:"ZONE"`
	DateOrder   string   `help:"dmy or mdy. Needed if a date is ambiguous, such as 05/04/2023." enum:",dmy,mdy" default:"" placeholder:"ORDER"`
	Decimal     string   `help:"Decimal mark in the file: point or comma. Needed if a number is ambiguous, such as 1,200." enum:",point,comma" default:"" placeholder:"MARK"`
	Sheet       string   `help:"Sheet to read from an xlsx file. Needed if several have users." placeholder:"NAME"`
	DryRun      bool     `name:"dry-run" help:"Check the file, and show its first users or what would change. It needs the gateway only for edits, --match, merge, or replace with --from."`
	Match       string   `help:"Find existing users by email, or by a unique attribute such as attributes.username, instead of by id." placeholder:"FIELD" env:"-"`
	OnConflict  string   `help:"What to do if a user exists: fail rejects the line, skip keeps the user, merge changes only what the file has, and replace overwrites all but its private attributes and those for which a table has no column. The default is fail, or merge with --match and no --from." enum:",fail,skip,merge,replace" default:"" placeholder:"MODE"`
	TrustEdits  bool     `help:"In a file from export --editable, also apply apparent accidents, such as moved cells or lost zeros." env:"-"`
	TrustIDs    bool     `name:"trust-ids" help:"With --from, also merge or replace a stored user that has an account's id but seems to be another person." env:"-"`
	First       int      `help:"Line number to start at. An interrupted import prints it." default:"1"`
	Rejected    string   `help:"File to which rejected lines are appended, with the reasons." default:"rejected.ndjson"`

	AllowClearPasswords bool `help:"Also store passwords that are not recognizably hashed. They reach every backup." env:"-"`
	AllowErased         bool `help:"Also import users whose ids the cluster has erased." env:"-"`
	command.SummaryFlags
}

// Help returns the details that kong prints for the command.
func (importFlags) Help() string {
	return "Creates users through a gateway. The file is JSON, CSV, TSV or xlsx, optionally compressed with gzip, and " +
		"has the fields name, email, group and optionally id and attributes. A line is rejected in every mode if " +
		"another user has its value of a unique field. Attributes that evidently hold secrets become private; if only a " +
		"title suggests one, the import stops. " +
		"Exit code: 0 all lines imported, 1 some lines rejected, 2 incomplete (the output shows why, and how to go on)."
}

// Run runs "tandem import".
func (flags importFlags) Run(std command.Streams) error {
	options := userfile.Options{Format: flags.Format, Encoding: flags.Encoding, Decimal: flags.Decimal,
		Sheet: flags.Sheet, Map: flags.Map, Group: (*int64)(flags.Group), Attributes: flags.Attributes,
		KeepCreated: flags.KeepCreated, From: flags.From, Columns: flags.Columns, Array: flags.Array, Model: flags.Model,
		Omit: flags.Omit, TimeZone: flags.TimeZone, DateOrder: flags.DateOrder, Types: flags.Type, Nulls: flags.Null,
		Match: flags.Match, Public: flags.Public, Private: flags.Private, Partial: flags.Partial,
		AllowClearPasswords: flags.AllowClearPasswords}

	return importer.Run(std, importer.Flags{Flags: flags.Flags, Options: options, SummaryFlags: flags.SummaryFlags,
		File: flags.File, DryRun: flags.DryRun, OnConflict: importer.ConflictMode(flags.OnConflict),
		TrustEdits: flags.TrustEdits, TrustIDs: flags.TrustIDs, AllowErased: flags.AllowErased,
		First: flags.First, Rejected: flags.Rejected})
}
