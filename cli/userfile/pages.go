package userfile

import (
	"cmp"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

// ErrPartial takes the place of io.EOF if a file says that it has only some pages of a longer list.
var ErrPartial = errors.New("the file has only a part of a longer list")

// These match paths from one of the objects around the users, in lower case and without _, -, $ and @. Other objects
// there, such as a dump's statistics, are not about that list.
const pagingObjects = `^((meta|metadata|responsemetadata|pagination|paging|page|pageinfo|info|resultinfo|links|` +
	`cursors?|odata)\.)*`

var (
	totalName = regexp.MustCompile(pagingObjects + `(total(\.value|items|count|results|elements|records|size|users|rows|` +
		`entries|docs|hits)?|totalrecordcount|numfound)$`)
	countName = regexp.MustCompile(pagingObjects + `count$`) // of the whole list, or only of the page
	pagesName = regexp.MustCompile(pagingObjects + `(totalpages|pagecount|lastpage|pages)$`)
	moreName  = regexp.MustCompile(pagingObjects + `((has)?more(records|results|items|pages|data)?(available)?|` +
		`hasnext(page)?|(is)?truncated)$`)
	endName   = regexp.MustCompile(pagingObjects + `((is)?last(page)?|endof(stream|list|results))$`) // as a boolean
	startName = regexp.MustCompile(pagingObjects + `(is)?first(page)?$`)                             // likewise
	nextName  = regexp.MustCompile(pagingObjects + `(next(page|records)?(link|ur[il]|cursor|token|offset|marker)?|` +
		`(page|pagination|continuation)token|lastevaluatedkey\.\w+|listmetadata\.after)(\.\w+)?$`)
	previousName = regexp.MustCompile(pagingObjects + `((has)?prev(ious)?(page)?(link|ur[il])?(\.href)?|offset)$`)
	numberName   = regexp.MustCompile(pagingObjects + `(page|currentpage|pagenumber|startindex)$`)

	withoutPunctuation = strings.NewReplacer("_", "", "-", "", "$", "", "@", "")
)

// paging is what the documents of a file say about their list of users. A file may have all pages, in any order.
type paging struct {
	users, pages int // that were read

	total      int // the lowest that a page gives, because the list may change while it is fetched
	count      int // the highest
	totalPages int

	hasFirst, hasLast bool
	page, last        page // the one that is being read, and the one before
}

// page has the paths of a document's signs of other pages.
type page struct {
	next, previous string
	saysLast       bool // which overrides next, because some lists always give a cursor
}

// readPaging records a value that lies outside the users. path and list are from the top of the document.
func readPaging(p *paging, path, list string, token jsontext.Token) {
	steps, around := strings.Split(path, "."), strings.Split(list, ".")
	for len(around) > 1 && len(steps) > 1 && steps[0] == around[0] {
		steps, around = steps[1:], around[1:]
	}
	name := strings.ToLower(withoutPunctuation.Replace(strings.Join(steps, ".")))

	text := token.String()
	number, _ := strconv.Atoi(text)
	isSet := text != "" && text != "null" && text != "false" && text != "0" && number >= 0
	isCounter := name == "next" && token.Kind() == '0' // a small database's next id

	switch {
	case moreName.MatchString(name) && text == "false", endName.MatchString(name) && text == "true":
		p.page.saysLast = true
	case endName.MatchString(name) && text == "false":
		p.page.next = path
	case startName.MatchString(name) && text == "false":
		p.page.previous = path
	case !isSet, isCounter:
	case totalName.MatchString(name) && number > 0:
		p.total = min(number, cmp.Or(p.total, number))
	case countName.MatchString(name):
		p.count = max(number, p.count)
	case pagesName.MatchString(name):
		p.totalPages = number
	case moreName.MatchString(name), nextName.MatchString(name):
		p.page.next = path
	case previousName.MatchString(name), numberName.MatchString(name) && number > 1:
		p.page.previous = path
	}
}

// endPage records the end of a document.
func endPage(p *paging) {
	p.pages++
	p.hasFirst = p.hasFirst || p.page.previous == ""
	p.hasLast = p.hasLast || p.page.next == "" || p.page.saysLast
	p.last, p.page = p.page, page{}
}

// checkPages returns an ErrPartial if a file that was read to its end lacks some pages.
func checkPages(p paging) error {
	switch total := cmp.Or(p.total, p.count); {
	case total > p.users:
		return fmt.Errorf("%w: %d of %d users", ErrPartial, p.users, total)
	case p.total > 0, p.pages == 0:
		return nil
	case p.totalPages > p.pages:
		return fmt.Errorf("%w: %d of %d pages", ErrPartial, p.pages, p.totalPages)
	case !p.hasLast:
		return fmt.Errorf("%w: its %.60q shows a later page", ErrPartial, p.last.next)
	case !p.hasFirst:
		return fmt.Errorf("%w: its %.60q shows an earlier page", ErrPartial, p.last.previous)
	}

	return nil
}
