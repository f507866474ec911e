package userfile

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"tandem/cli/userfile/fields"
	"tandem/cli/userfile/members"
	"tandem/cli/userfile/systems"
)

// Any user may lack a field, but if all do, the file was misunderstood. So its first users are held back, up to these
// limits, until each field has appeared. Likewise, a user without a password waits for one that has it, and
// the accounts of a guessed model wait for a rival.
const (
	maxHeldUsers = 10_000
	maxHeldBytes = 32 << 20
)

// nameSample is how many users decide whether the names of a file are whole.
const nameSample = 1000

// survey is what the records of a file have had so far.
type survey struct {
	titles       []string // of the first record
	recognized   string   // the system that it seems to come from
	system       systems.System
	found        fields.Set
	isNamed      bool
	hasPasswords bool
	hasUsers     bool // some record would be written
	hasAddresses bool // some record has an email address
	sampled      int  // users, up to nameSample
	halfLead     int  // how many more of those have half a name than a whole one
	surprises    surprises
	types        columnTypes
	idLines      map[uint64]int // the line of each recent account, by the hash of its id
}

// heldRecord is the little that is kept of an entry while it is held back.
type heldRecord struct {
	Record
	layout        *fields.Layout
	omitsPassword bool
	shortName     string
	nameSign      fields.NameSign
}

// backlog has the records that were read, but not returned yet.
type backlog struct {
	held         []heldRecord
	lack         error // why the file is refused, unless a later record has what is missing
	isUnderstood bool  // nothing is missing, so no later record can cause a lack
	isFull       bool  // the latest record has reached maxHeldUsers or maxHeldBytes
	wasFull      bool  // some record has, so earlier ones may have been returned
}

// readRecords returns a reader that completes the entries of a format.
func readRecords(r reading, next entryReader) Reader {
	s := survey{idLines: map[uint64]int{}}
	var b backlog
	var scanner members.Scanner
	var err error // ends the reading; the held records are still returned, unless there is a lack

	return func() (Record, error) {
		for size := 0; err == nil && mustReadAhead(&b, &s, r.models.IsGuessed); {
			var e entry
			e, err = next()
			if err == nil && e.layout != nil {
				surveyEntry(r, &s, &scanner, &e)
				e.Record = recordOf(r, &e)
				surveyRecord(r, &s, &e)
			} else if err == nil { // any string of a line that was not understood may be a name
				markFound(r, strings.Split(string(e.Text), `"`)...)
			}
			if s.hasUsers && !b.isUnderstood {
				b.lack = findLack(r, s)
				b.isUnderstood = b.lack == nil
			}

			size += len(e.Text) + len(e.Original)
			b.isFull = len(b.held) >= maxHeldUsers || size > maxHeldBytes
			b.wasFull = b.wasFull || b.isFull

			switch atEnd := err == io.EOF || errors.Is(err, ErrPartial); {
			case e.refusal != nil && b.wasFull:
				err = fmt.Errorf("%w; the users so far came from the first", e.refusal)
			case e.refusal != nil:
				b.lack = e.refusal
				err = b.lack
			case atEnd && s.titles == nil && r.models.Skipped != nil:
				err = fmt.Errorf("found no accounts in the models %.60q; name theirs with --model",
					r.models.Skipped[:min(len(r.models.Skipped), maxNamesShown)])
			case b.lack != nil && (atEnd || b.isFull):
				err = b.lack
			case atEnd:
				noteSurprises(r, s.surprises, s.system)
				noteAbsences(r, s)
				noteTypes(r, s.types)
			case err == nil && !e.isSkipped:
				b.held = append(b.held, heldRecord{Record: e.Record, layout: e.layout, omitsPassword: omitsPassword(r, &e),
					shortName: e.user.ShortName, nameSign: e.user.NameSign})
			}
		}
		if len(b.held) == 0 || b.lack != nil {
			return Record{}, err
		}

		settleName(r, s.halfLead, &b.held[0])
		record := settleCredentials(r, s, &b.held[0])
		dropFirst(&b)

		return record, nil
	}
}

// mustReadAhead reports whether a backlog has no record that may be returned before more of the file is known.
func mustReadAhead(b *backlog, s *survey, isModelGuessed bool) bool {
	if len(b.held) == 0 || b.lack != nil {
		return true
	}

	awaitsPassword := b.held[0].omitsPassword && !s.hasPasswords && !b.isFull
	isNameOpen := b.held[0].nameSign == fields.LikelyHalf || b.held[0].nameSign == fields.LikelyWhole
	awaitsNames := isNameOpen && s.sampled < nameSample && !b.isFull
	awaitsRival := isModelGuessed && !b.wasFull

	return awaitsPassword || awaitsNames || awaitsRival
}

// dropFirst removes the first record of a backlog.
func dropFirst(b *backlog) {
	b.held[0] = heldRecord{} // frees its texts
	if len(b.held) == 1 {
		b.held = b.held[:0] // to use its memory again
	} else {
		b.held = b.held[1:]
	}
}

// surveyEntry adds an entry that has a user to a survey, and passes on the notes about it. It may add to the entry's
// secrets, so it comes before recordOf.
func surveyEntry(r reading, s *survey, scanner *members.Scanner, e *entry) {
	addEntry(r, s, e)
	noteLeftOut(r, e)
	noteAssumptions(r, e)
	noteEffects(r, e)
	e.refusal = tryTypes(r, &s.types, e)
	findSecrets(r, scanner, e)
}

// surveyRecord adds what only the finished record of an entry shows to a survey.
func surveyRecord(r reading, s *survey, e *entry) {
	s.hasUsers = s.hasUsers || e.OnlyChanges || !e.LacksGroup

	isAccount := r.From != "" && !e.layout.System.OnlyHash
	if isAccount && e.Invalid == nil {
		addAccount(&s.surprises, e)
		noteRepeat(r, s.idLines, e)
	}
}

// omitsPassword reports whether a record that replaces an account lacks the field in which it would have a password.
func omitsPassword(r reading, e *entry) bool {
	isTold := e.user.HasPassword || e.user.IsWithheld || slices.Contains(e.user.Cleared, systems.PasswordKey)

	return r.Replaces && e.layout != nil && !isTold && !e.layout.System.HashesApart &&
		slices.Contains(fields.Credentials(e.layout.System, r.Omit), systems.PasswordKey)
}

// settleName takes back the completion of a name that may be whole, if the file's other names are.
func settleName(r reading, halfLead int, e *heldRecord) {
	if e.shortName == "" || e.Invalid != nil {
		return
	}

	isOutvoted := e.nameSign == fields.LikelyHalf && halfLead < 0
	lacksSupport := e.nameSign == fields.LikelyWhole && halfLead <= 0
	if isOutvoted || lacksSupport {
		e.Text = members.With(e.Text, fields.Names[fields.Name], members.Quote(e.shortName))
		note(r, "line %d: the name %.60q seems whole, so the value beside it is not added, nor to later ones like it; "+
			"--map name=COLUMN+COLUMN joins two columns", e.Line, e.shortName)
	} else {
		note(r, "line %d: the name %.60q is completed from the first or last name beside it, as are later ones like it; "+
			"--map name=COLUMN reads only one column", e.Line, e.shortName)
	}
}

// settleCredentials decides what a missing password means. Systems leave out the field of one that was removed, but
// also write exports without any. Only another account's password tells these cases apart.
func settleCredentials(r reading, s survey, e *heldRecord) Record {
	record := e.Record

	switch {
	case !e.omitsPassword:
	case s.hasPasswords || e.layout.System.OnlyHash:
		record.Change.Cleared = append(record.Change.Cleared, fields.Credentials(e.layout.System, r.Omit)...)
	default:
		record.Change.Unknown = []string{systems.PasswordKey}
	}

	return record
}

func addEntry(r reading, s *survey, e *entry) {
	if s.titles == nil {
		s.titles, s.system = members.Names(e.all), e.layout.System
		s.recognized = systems.Recognize(s.titles)
		if s.recognized == "" && fields.ProviderID.MatchString(e.user.Foreign) {
			s.recognized = "auth0"
		}
		if s.recognized != "" && r.From == "" {
			note(r, noteSystem, s.recognized)
		}
	}

	for field, isFound := range e.user.Found {
		s.found[field] = s.found[field] || isFound
	}
	s.isNamed = s.isNamed || e.user.IsNamed || fields.IsPartial(e.layout, r.rules)
	s.hasPasswords = s.hasPasswords || e.user.HasPassword
	s.hasAddresses = s.hasAddresses || strings.Contains(e.user.Text[fields.Email], "@")

	if s.sampled < nameSample {
		s.sampled++
		switch e.user.NameSign {
		case fields.HalfName:
			s.halfLead++
		case fields.WholeName:
			s.halfLead--
		}
	}
}

// findLack returns the reason for refusing a file, if no later record has more than those so far.
func findLack(r reading, s survey) error {
	const start = "no user at the start of the file has"
	titles := s.titles[:min(len(s.titles), maxNamesShown)]

	for field, name := range fields.Names {
		if field != fields.Attributes && fields.IsMapped(r.rules, field) && !s.found[field] {
			return fmt.Errorf("%s %q, which --map gives as the %s; the first has %.40q", start, r.rules.Mapping[field],
				name, titles)
		}
	}

	// What the flags say about the records.
	namePath, mapsName := r.rules.Mapping[fields.Name]
	_, mapsID := r.rules.Mapping[fields.ID]
	_, mapsEmail := r.rules.Mapping[fields.Email]
	declinesName := mapsName && namePath == ""
	isUnguided := r.From == "" && !mapsID && !mapsName

	// What the records show.
	isRecognized := r.From != "" && s.recognized != ""
	isOtherSystem := isRecognized && s.recognized != r.From && !systems.HasSigns(s.titles, s.system.Signs)
	hasLogins := fields.HasHash(s.found) || (s.hasAddresses && !s.system.NeedsSigns)

	// Whether they can be taken for users.
	isKnown := isRecognized || r.models.Chosen != ""
	isIdentified := isKnown || mapsName
	isVouchedFor := isIdentified || mapsEmail || r.Merges
	mayBeTeams := !s.found[fields.Email] && !s.found[fields.Group] && !isVouchedFor
	mayHoldUsers := (!s.isNamed || mayBeTeams) && !isIdentified

	switch {
	case r.Model == "" && systems.HasSigns(s.titles, s.system.NotAccounts):
		return fmt.Errorf("--from %s: this is not the table of accounts; it has %.40q", r.From, titles)
	case isUnguided && systems.HasSigns(s.titles, "_id+passwordHash+connection"):
		return errors.New("these are Auth0's password hashes; --from auth0 adds them to the users of its export, and " +
			"--map id=_id creates other users")
	case isOtherSystem: // its credentials would become public
		return fmt.Errorf("--from %s: this looks like an export of %s", r.From, s.recognized)
	case mayHoldUsers && slices.Contains(s.titles, "users"):
		return fmt.Errorf("%s an email, but the first has users of its own; read those with --array 0.users, "+
			"or the next one's with --array 1.users", start)
	case !s.isNamed && !isKnown && !declinesName:
		return fmt.Errorf("%s a name or an email; the first has %.40q; if that is a whole dump, give the path of its "+
			"users, as in --array data.users; if it is one user, use --map, as in --map email=contact.mail, or "+
			"--map name= if it has neither", start, titles)
	case r.From != "" && !hasLogins && !isVouchedFor:
		return fmt.Errorf("--from %s: these records are unlike its accounts; the first has %.40q; if they are accounts, "+
			"use --map email=PATH, or --map email= for none", r.From, titles)
	case r.KeepCreated && r.From == "" && !s.found[fields.Created]:
		return fmt.Errorf("%s a creation time; %s", start, fields.CreatedAdvice)
	}

	return nil
}
