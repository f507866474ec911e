package fields

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"unicode"

	"tandem/cli/userfile/systems"
	"tandem/shard/attributes"
)

// Columns is the position of the first column that each field is read from, or -1.
type Columns [count]int

// Layout says where the fields are in the records that have certain titles.
type Layout struct {
	Columns  Columns
	System   systems.System
	CanMatch bool  // a column may have the field of Rules.Match
	Err      error // two titles could be the same field

	Guessed     [Group]string // for a name or an email under another of its usual titles, those in the syntax of --map
	Types       []string      // by column
	AbsentTypes []string      // the titles in Rules.Types that have no column

	wanted  [count]string
	sources [count][]source // the first one that is not empty counts
	labels  [count][]string // by source: those of its paths that have a column
	usual   [count]int      // how many of the sources are those of wanted; the rest are a system's further places
	omitted []bool          // by column
	parts   nameParts
	rivals  []int      // the columns that would give the name, if there were no column "name"
	hasName []bool     // by column
	blocks  []int      // the column of each of System.Blocks, or -1
	created []int      // the column with a usual title of the creation time, if the rules read none
	metas   []int      // the columns that may list the private attributes
	factors []place    // those of System.Factors that have a column
	paths   [][]string // by column: the keys in a title such as attributes.address.city

	// spellings has, by column, the system's own title for one that was retyped. Only that is private, or has a type.
	spellings map[int]string
}

// source is one place, or several whose texts are joined with spaces.
type source []place

// place is a column, or -1 if it is missing, and a path within its value.
type place struct {
	column int
	path   []string
}

// Match finds the fields among titles. A mapping is a title, or else has the form "a.b+c|d": alternatives of joined
// paths.
func Match(titles []string, rules Rules) *Layout {
	system := systems.Choose(rules.From, titles)
	l := &Layout{System: system, wanted: [count]string{ID: system.ID, Name: system.Name, Email: system.Email,
		Created: system.Created, hash: system.Hash, hashDetail: system.HashDetail}}

	keys := make([]string, len(titles))
	for i, title := range titles {
		keys[i] = normalize(title)
		l.omitted = append(l.omitted, IsAmong(rules.Omit, title))
		if title == MetaName || strings.EqualFold(strings.TrimSpace(title), PrivateTitle) {
			l.metas = append(l.metas, i)
		}
	}
	matchAttributes(l, titles, keys, rules)
	matchSystem(l, system, titles, keys)

	guesses := guessTitles(titles, keys, rules)
	more := [count]string{Name: system.MoreNames, Email: system.MoreEmails}
	if slices.Contains(titles, systems.ModelKey) {
		more[ID] = system.NaturalKey
	}

	for field := range count {
		wanted, isMapped := rules.Mapping[field]
		if !isMapped {
			wanted = cmp.Or(l.wanted[field], Titles[field])
		}
		l.wanted[field], l.Columns[field] = wanted, -1

		alternatives := [][]string{{wanted}}
		if guess := guesses[field]; guess != nil {
			alternatives[0], l.Guessed[field] = guess, strings.Join(guess, "+")
		} else if findTitle(titles, keys, wanted) == nil {
			alternatives = splitMapping(wanted)
		}
		l.usual[field] = len(alternatives)
		if !isMapped && more[field] != "" {
			alternatives = append(alternatives, splitMapping(more[field])...)
		}

		for _, paths := range alternatives {
			var places source
			var present []string
			for _, path := range paths {
				steps := strings.Split(strings.TrimSpace(path), ".")
				found, rest := findTitle(titles, keys, path), steps[:0]
				if found == nil && field != Base {
					found, rest = findTitle(titles, keys, steps[0]), steps[1:]
				}
				places = append(places, choose(l, field, titles, found, rest))
				if column := places[len(places)-1].column; column >= 0 {
					present = append(present, strings.Join(append([]string{titles[column]}, rest...), "."))
				}
			}
			l.labels[field] = append(l.labels[field], strings.Join(present, "+"))
			l.sources[field] = append(l.sources[field], places)
		}
	}
	l.hasName = nameColumns(keys, l.sources[Name])
	matchParts(l, keys, rules)
	if _, isMapped := rules.Mapping[Created]; !isMapped && !rules.KeepCreated {
		l.created = findFirst(keys, createdTitles)
	}

	l.CanMatch = rules.Match == Names[Email] && l.Columns[Email] >= 0
	if _, key, isAttribute := strings.Cut(rules.Match, "."); isAttribute {
		l.CanMatch = l.Columns[Attributes] >= 0 || IsAmong(titles, key) || IsAmong(titles, rules.Match)
	}

	return l
}

// matchAttributes finds the columns that have a type, or the path of an attribute as their title.
func matchAttributes(l *Layout, titles, keys []string, rules Rules) {
	const prefix = "attributes."

	l.paths, l.Types = make([][]string, len(titles)), make([]string, len(titles))
	for i, title := range titles {
		title = strings.TrimSpace(title)
		if len(title) > len(prefix) && strings.EqualFold(title[:len(prefix)], prefix) {
			// One level too many gets a user rejected, and each further one would copy the value again.
			l.paths[i] = strings.SplitN(title[len(prefix):], ".", attributes.MaxDepth+1)
			l.omitted[i] = l.omitted[i] || IsAmong(rules.Omit, l.paths[i][0])
		}
	}

	for _, given := range rules.Types {
		found := append(findTitle(titles, keys, given.Title), findTitle(titles, keys, prefix+given.Title)...)
		if found == nil {
			l.AbsentTypes = append(l.AbsentTypes, given.Title)
		}
		for _, column := range found {
			l.Types[column] = given.Type
		}
	}
}

// matchParts finds the columns that can complete the name. A name stays as it is if --map chooses it, if an editable
// export has it, or if its system, unlike Django, defines the fields.
func matchParts(l *Layout, keys []string, rules Rules) {
	l.parts = nameParts{first: -1, last: -1}
	_, isMapped := rules.Mapping[Name]
	isOneColumn := l.Columns[Name] >= 0 && !strings.Contains(l.Guessed[Name], "+")
	isDefined := l.System.Name != "" && !l.System.HasModels
	if isMapped || !isOneColumn || l.Columns[Base] >= 0 || isDefined {
		return
	}

	keys = slices.Clone(keys)
	for i, isOmitted := range l.omitted {
		if isOmitted {
			keys[i] = ""
		}
	}
	l.parts = findParts(keys, l.Columns[Name])

	if keys[l.Columns[Name]] == Titles[Name] {
		keys[l.Columns[Name]] = ""
		l.rivals, _ = findName(keys)
	}
}

// matchSystem finds the columns that mean something in a system, besides those of the fields.
func matchSystem(l *Layout, system systems.System, titles, keys []string) {
	l.spellings = map[int]string{}
	for _, title := range slices.Concat(system.Private, system.JSON, system.Booleans) {
		if found := findTitle(titles, keys, title); found != nil && titles[found[0]] != title {
			l.spellings[found[0]] = title
		}
	}

	for _, flag := range system.Blocks {
		l.blocks = append(l.blocks, slices.Index(keys, normalize(flag.Title)))
	}

	for _, path := range system.Factors {
		steps := strings.Split(path, ".")
		if found := findTitle(titles, keys, steps[0]); found != nil {
			l.factors = append(l.factors, place{found[0], steps[1:]})
		}
	}
}

// splitMapping returns the paths of each alternative in a mapping.
func splitMapping(mapping string) (alternatives [][]string) {
	for alternative := range strings.SplitSeq(mapping, "|") {
		alternatives = append(alternatives, strings.Split(alternative, "+"))
	}
	return alternatives
}

// findTitle returns the columns whose title is wanted, or else those that differ from it only in case, spaces and
// punctuation. keys are the normalized titles.
func findTitle(titles, keys []string, wanted string) []int {
	key := normalize(wanted)
	var exact, similar []int
	for i, title := range titles {
		if wanted != "" && strings.TrimSpace(title) == wanted {
			exact = append(exact, i)
		} else if key != "" && keys[i] == key {
			similar = append(similar, i)
		}
	}

	if exact != nil {
		return exact
	}
	return similar
}

// choose returns the place in the first of the columns that were found, and records it in l.
func choose(l *Layout, field int, titles []string, found []int, path []string) place {
	found = slices.DeleteFunc(found, func(column int) bool { return l.omitted[column] })
	if len(found) == 0 {
		return place{column: -1}
	}

	if l.Columns[field] < 0 {
		l.Columns[field] = found[0]
	}
	if len(found) > 1 && field < len(Names) {
		l.Err = fmt.Errorf("both %.40q and %.40q could be the %s column; rename one, or choose one by its exact "+
			"spelling with --map %[3]s=COLUMN", titles[found[0]], titles[found[1]], Names[field])
	}

	return place{found[0], path}
}

// IsSource reports whether a field can be read from a column.
func IsSource(l *Layout, column int) bool {
	for _, sources := range l.sources {
		for _, places := range sources {
			if slices.ContainsFunc(places, func(p place) bool { return p.column == column }) {
				return true
			}
		}
	}
	return false
}

// IsAmong reports whether a list has a name, regardless of case and padding.
func IsAmong(list []string, name string) bool {
	return slices.ContainsFunc(list, func(listed string) bool {
		return strings.EqualFold(strings.TrimSpace(listed), strings.TrimSpace(name))
	})
}

// IsPartial reports whether records need no more than an id, because they change stored users.
func IsPartial(l *Layout, rules Rules) bool {
	if l.CanMatch && rules.Merges {
		return true
	}
	return l.Columns[ID] >= 0 && (rules.Merges || l.System.OnlyHash || l.Columns[Base] >= 0 && !rules.Replaces)
}

// Missing returns the titles of the required columns that were not found. Whatever --map names is required.
func Missing(l *Layout, rules Rules) (missing []string) {
	isWhole, isOurs := !IsPartial(l, rules), rules.From == ""
	required := Set{ID: !isOurs, Name: isWhole && isOurs, Email: isWhole && isOurs, Group: isWhole && rules.Group == nil,
		Created: rules.KeepCreated && isOurs}

	isComplete := func(s source) bool { return !slices.ContainsFunc(s, func(p place) bool { return p.column < 0 }) }
	for field, wanted := range l.wanted {
		isRequired := required[field] || IsMapped(rules, field)
		if isRequired && wanted != "" && !IsAmong(rules.Omit, wanted) && !slices.ContainsFunc(l.sources[field], isComplete) {
			missing = append(missing, wanted)
		}
	}

	return missing
}

// IsMapped reports whether --map names a column for a field, other than the one in an export.
func IsMapped(rules Rules, field int) bool {
	return rules.Mapping[field] != "" && rules.Mapping[field] != Titles[field]
}

// normalize keeps the letters and digits of a title, in lower case.
func normalize(title string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsLetter(r) || unicode.IsDigit(r) {
			return unicode.ToLower(r)
		}
		return -1
	}, title)
}
