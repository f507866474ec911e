package fields

import (
	"slices"
	"strings"

	"tandem/cli/userfile/members"
)

// The usual titles in lists of people, normalized, and the best first.
var (
	emailTitles = []string{"email", "emailaddress", "primaryemail", "primaryemailaddress", "useremail", "mail",
		"mailaddress", "emailaddr", "emailadresse", "email1", "email1value", "workemail", "businessemail", "contactemail",
		"customeremail", "emailid"}
	fullNameTitles  = []string{"name", "fullname"}
	otherNameTitles = []string{"realname", "displayname", "contactname", "customername", "employeename"}
	firstNameTitles = []string{"firstname", "givenname", "forename", "fname", "namefirst", "vorname"}
	lastNameTitles  = []string{"lastname", "familyname", "surname", "lname", "namelast", "nachname"}
	createdTitles   = []string{"createdat", "created", "createdon", "createddate", "createdtime", "createdtimestamp",
		"createdate", "createtime", "datecreated", "creationdate", "creationtime", "insertedat", "datejoined", "joinedat",
		"joined", "joindate", "registeredat", "registered", "userregistered", "registrationdate", "signedupat", "signupdate"}
)

// guessTitles returns the titles to read for a name or an email that has no column of its own. keys are the normalized
// titles.
func guessTitles(titles, keys []string, rules Rules) (guesses [count][]string) {
	if rules.From != "" || slices.Contains(keys, "metabase") {
		return guesses
	}

	bare := slices.Clone(keys)
	for i, title := range titles {
		if before, _, hasRemark := strings.Cut(title, "["); hasRemark {
			bare[i] = normalize(before)
		}
		bare[i] = strings.TrimSuffix(bare[i], "required")
		if IsAmong(rules.Omit, title) {
			bare[i] = ""
		}
	}
	name, isWholeName := findName(bare)
	email := findFirst(bare, emailTitles)

	// A table of ids and a few columns is meant to set attributes, and must not overwrite names or emails.
	hasIDs := slices.Contains(keys, Titles[ID]) || IsMapped(rules, ID) || rules.Match != ""
	if rules.Merges && hasIDs && rules.Match != Names[Email] && (!isWholeName || email == nil) {
		return guesses
	}
	if rules.Merges && !isWholeName {
		name = nil
	}

	for field, columns := range [...][]int{Name: name, Email: email} {
		_, isMapped := rules.Mapping[field]
		if isMapped || slices.Contains(keys, Titles[field]) || IsAmong(rules.Omit, Titles[field]) {
			continue
		}
		for _, column := range columns {
			guesses[field] = append(guesses[field], strings.TrimSpace(titles[column]))
		}
	}

	return guesses
}

// findName returns the columns whose texts make up a person's name.
func findName(keys []string) (columns []int, isWhole bool) {
	if full := findFirst(keys, fullNameTitles); full != nil {
		return full, true
	}
	parts := append(findFirst(keys, firstNameTitles), findFirst(keys, lastNameTitles)...)
	if len(parts) == 2 {
		return parts, true
	}
	if first, last := slices.Index(keys, "first"), slices.Index(keys, "last"); first >= 0 && last >= 0 {
		return []int{first, last}, true
	}
	if other := findFirst(keys, otherNameTitles); other != nil {
		return other, true
	}

	return parts, false
}

// findFirst returns the column of the first wanted key that is present, or nil.
func findFirst(keys, wanted []string) []int {
	for _, key := range wanted {
		if column := slices.Index(keys, key); column >= 0 {
			return []int{column}
		}
	}
	return nil
}

// keepGuessed leaves a member in which a field was guessed among the attributes, where applications may read it. It
// takes the guess back for a value such as "mail": true or "mail": "weekly".
func keepGuessed(user *Object, l *Layout, field int) {
	places := l.sources[field][0]
	hasOtherType := slices.ContainsFunc(places, func(p place) bool {
		kind := user.record[p.column].Value.Kind()
		return kind != '"' && kind != 'n'
	})
	lacksAddress := field == Email && user.Filled[field] && !strings.Contains(members.Text(user.Values[field]), "@")
	if !hasOtherType && !lacksAddress {
		user.uses[l.Columns[field]] = copied
		return
	}

	user.Values[field] = nil
	user.Found[field], user.Filled[field] = false, false
	for _, p := range places {
		user.uses[p.column] = unused
	}
}

// joinName turns a name such as {"first": "Ada", "last": "Okoro"} into text. It returns the object's members, and which
// of them may complete a name that came from only one.
func joinName(user *Object, l *Layout, rules Rules) ([]members.Member, nameParts) {
	all := members.Of(user.Values[Name])
	keys := members.Names(all)
	for i, key := range keys {
		keys[i] = normalize(key)
	}

	columns, _ := findName(keys)
	name, paths := "", ""
	for _, column := range columns {
		name += " " + members.Text(all[column].Value)
		paths += "+" + l.wanted[Name] + "." + all[column].Name
	}
	if rules.From == "" && !IsMapped(rules, Name) {
		user.Guessed[Name] = strings.TrimPrefix(paths, "+")
	}
	if columns != nil {
		user.Values[Name], user.uses[l.Columns[Name]] = members.Quote(strings.TrimSpace(name)), copied
		user.Filled[Name] = !members.IsEmpty(user.Values[Name])
	}
	if len(columns) == 1 {
		return all, findParts(keys, columns[0])
	}

	return all, noParts
}
