package router

import (
	"bytes"
	"cmp"
	"fmt"
	"math/rand/v2"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"tandem/gateway/gatewaytest/fake"
	"tandem/internal/host"
	"tandem/internal/slow"
	"tandem/shard"
	"tandem/shard/search"
	"tandem/wire"
	"tandem/wire/api"
)

// This file tests what lists and counts promise while users change. A seed decides when a node executes each frame,
// when its response arrives, which frames are refused, and which users change in between.
//
// Queries go in as parameters, and the results are judged by a model that shares no filter or order with the product.
// Only connect, runJob and takeFrames know the inside of the router.

// person is a version of a user in the model.
type person struct {
	id, email string
	group     int64
	score     int // 0 if the user has none
	exists    bool
}

const maxScore = 40

// selections are the conditions that are tested: each as a list, in every order, and as a count.
var selections = []struct {
	query   string
	selects func(person) bool
}{
	{"", func(person) bool { return true }},
	{"group=1", func(p person) bool { return p.group == 1 }},
	{"group=1&q=b@", func(p person) bool { return p.group == 1 && p.email == "b@x" }},
	{"email=a@x", func(p person) bool { return p.email == "a@x" }},
	{"email=c@x&group=1", func(p person) bool { return p.email == "c@x" && p.group == 1 }},
	{"q=b@", func(p person) bool { return p.email == "b@x" }},
	{"attributes.score=3", func(p person) bool { return p.score == 3 }},
	{"filter=attributes.score>3", func(p person) bool { return p.score > 3 }},
	{"filter=group=1 AND attributes.score>3", func(p person) bool { return p.group == 1 && p.score > 3 }},
	{"filter=group=0 OR NOT attributes.score:*", func(p person) bool { return p.group == 0 || p.score == 0 }},
	{"filter=group=0 OR attributes.score=3", func(p person) bool { return p.group == 0 || p.score == 3 }},
	{"filter=id=(u1 OR u2) OR attributes.score=3", func(p person) bool { return p.id == "u1" || p.id == "u2" || p.score == 3 }},
	{"filter=id=u1 OR (b@)", func(p person) bool { return p.id == "u1" || p.email == "b@x" }},
	{"filter=id=(u1 OR u2 OR u3 OR u4)", func(p person) bool { return len(p.id) == 2 && p.id > "u0" && p.id < "u5" }},
}

// orders give the sort key for each order_by. Users without a value come last in both directions, and ids break ties.
var orders = []struct {
	by  string
	key func(person) int
}{
	{"attributes.score", func(p person) int { return cmp.Or(p.score, maxScore+1) }},
	{"attributes.score desc", func(p person) int { return -p.score }},
	{"email", func(p person) int { return int(p.email[0]) }},
	{"email desc", func(p person) int { return -int(p.email[0]) }},
}

func TestQueriesAreExactWhileUsersChange(t *testing.T) {
	t.Parallel()
	for seed := range slow.Size(12, 4) {
		t.Run("seed "+strconv.Itoa(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				users, tested, hasIndexes := 40, selections, seed%4 != 3
				if seed == 0 { // a group that takes several frames in each shard
					users, tested = 1500, selections[2:3]
				}

				w := newQueryWorld(t, seed, users, 3<<(seed%3), hasIndexes)
				for _, s := range tested {
					w.query, w.selects = s.query, s.selects
					if q := w.parse(""); !hasIndexes && !q.IsSearch && s.query != "" {
						w.query += "&filter=id:*" // without an index, only a search can select by group or email
					}
					w.checkSelection()
				}
			})
		})
	}
}

// Only in the order of an index can one page meet a user twice, and few schedules make that matter. So try many.
func TestTheOrderOfAnIndexIsExactWhileUsersMove(t *testing.T) {
	t.Parallel()
	for seed := range slow.Size(20, 5) {
		t.Run("seed "+strconv.Itoa(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newQueryWorld(t, seed, 15, 3, true)
				w.selects = selections[0].selects
				for i := range 50 {
					w.checkWalk("&order_by="+orders[i%2].by, 3+w.random.IntN(4), orders[i%2].key) // about a shard's users
				}
			})
		})
	}
}

// queryWorld is a router, the nodes behind it, and the users' history.
type queryWorld struct {
	t      *testing.T
	random *rand.Rand
	router *Router
	store  *fake.Store
	ids    []string // in the stored order

	// The selection that is being tested.
	query   string
	selects func(person) bool

	// The current walk or count.
	name         string
	versions     map[string][]person // by id: all since it began
	restless     []string            // the users who may change
	keepsMembers bool                // no user may enter or leave the selection
}

func newQueryWorld(t *testing.T, seed, users, shards int, hasIndexes bool) *queryWorld {
	layout := shard.Layout{Nodes: 3, Shards: shards}
	w := &queryWorld{t: t, random: rand.New(rand.NewPCG(uint64(seed), 0)), store: fake.NewStore(layout),
		versions: map[string][]person{}}
	w.store.MaxPage = users/10 + w.random.IntN(users/4) // a scan takes several frames for each shard

	for i := range users {
		p := w.newVersion("u" + strconv.Itoa(i))
		p.exists = true
		w.put(p)
	}
	for s := range layout.Shards {
		for _, user := range w.store.Ordered(s) {
			w.ids = append(w.ids, user.ID)
		}
	}

	var fields []string
	if hasIndexes {
		w.store.AddIndexes(shard.EmailIndex, shard.GroupIndex)
		fields = []string{"attributes.score"}
	}
	w.connect(fields)

	return w
}

func (w *queryWorld) newVersion(id string) person {
	p := person{id: id, email: string("aaabbbc"[w.random.IntN(7)]) + "@x", group: min(1, w.random.Int64N(4)),
		score: w.random.IntN(maxScore + 1), exists: w.random.IntN(8) > 0}
	if w.random.IntN(4) == 0 { // ties, and users without a score
		p.score = 3 * w.random.IntN(2)
	}

	return p
}

// put stores a version of a user. The name is its number, by which a listed user is traced back to it.
func (w *queryWorld) put(p person) {
	user := shard.Record{ID: p.id, Name: strconv.Itoa(len(w.versions[p.id])), Email: p.email, Group: p.group}
	if p.score > 0 {
		user.Attributes = fmt.Sprintf(`{"score":%d}`, p.score)
	}
	w.versions[p.id] = append(w.versions[p.id], p)

	w.store.Put(user)
	if !p.exists {
		delete(w.store.Users, p.id)
	}
}

func (w *queryWorld) isMember(p person) bool { return p.exists && w.selects(p) }

// change creates, updates or deletes a user, if it may change.
func (w *queryWorld) change(id string) {
	next := w.newVersion(id)
	staysAsItWas := w.isMember(next) == w.isMember(w.versions[id][0])
	if slices.Contains(w.restless, id) && (staysAsItWas || !w.keepsMembers) {
		w.put(next)
	}
}

// begin starts the history of a walk or a count. All users of one shard may change, and they crowd at one end of the
// scores, so that a page can lose many at once. In the other shards most users stay as they are, and so show a fault.
func (w *queryWorld) begin(name string, keepsMembers bool) {
	w.name, w.keepsMembers, w.restless = w.query+name, keepsMembers, nil
	hotShard, crowd := w.random.IntN(w.store.Layout.Shards), 1+w.random.IntN(2)*(maxScore-2)

	for _, id := range w.ids {
		s, _ := shard.ShardOf(w.store.Layout, id)
		current := w.versions[id][len(w.versions[id])-1]
		if s == hotShard {
			current.score = crowd + w.random.IntN(2)
		}
		if s == hotShard || w.hasChanged(id) {
			w.versions[id] = nil
			w.put(current)
		}
		if s == hotShard || w.random.IntN(5) == 0 {
			w.restless = append(w.restless, id)
		}
	}
}

func (w *queryWorld) parse(more string) api.ListQuery {
	values, _ := url.ParseQuery(w.query + more)
	q, bad := api.ParseListQuery(values)
	if bad != nil {
		w.t.Fatalf("%s%s: %v", w.query, more, bad)
	}

	return q
}

func (w *queryWorld) checkSelection() {
	w.begin(", counted", false)
	q := w.parse("")
	api.MakeCount(&q)
	w.checkCount(w.run(&q).Total)

	w.checkWalk("", w.newLimit(), nil)
	for _, order := range orders {
		w.checkWalk("&order_by="+order.by, w.newLimit(), order.key)
	}
	if !q.IsSearch {
		w.checkOffsets(true)
		w.checkOffsets(false)
	}
}

// checkCount checks that a count has all users who were always selected, and none who never were.
func (w *queryWorld) checkCount(got uint64) {
	var always, ever uint64
	for _, versions := range w.versions {
		if !slices.ContainsFunc(versions, func(p person) bool { return !w.isMember(p) }) {
			always++
		}
		if slices.ContainsFunc(versions, w.isMember) {
			ever++
		}
	}

	if got < always || got > ever {
		w.t.Fatalf("%s: got a count of %d, want %d to %d", w.name, got, always, ever)
	}
}

// readPage returns the ids of a page, after checking what holds for every page.
func (w *queryWorld) readPage(parameters string, key func(person) int) (ids []string, result Result) {
	q := w.parse(parameters)
	result = w.run(&q)
	if !q.IsSearch {
		w.checkCount(result.Total)
	}
	if len(result.Users) > int(q.Limit) {
		w.t.Fatalf("%s: got a page of %d users", w.name, len(result.Users))
	}

	var page []person
	for _, user := range result.Users {
		version, _ := strconv.Atoi(user.Name)
		p := w.versions[user.ID][version]
		if !w.isMember(p) || slices.Contains(ids, p.id) {
			w.t.Fatalf("%s: after %v, a page has %+v, who is repeated or not selected", w.name, ids, p)
		}
		ids, page = append(ids, p.id), append(page, p)
	}
	if !slices.IsSortedFunc(page, w.inOrder(key)) {
		w.t.Fatalf("%s: a page is out of order: %+v", w.name, page)
	}

	return ids, result
}

// inOrder compares users by a key, or without one by the stored order.
func (w *queryWorld) inOrder(key func(person) int) func(a, b person) int {
	return func(a, b person) int {
		if key == nil {
			return slices.Index(w.ids, a.id) - slices.Index(w.ids, b.id)
		}
		return cmp.Or(key(a)-key(b), strings.Compare(a.id, b.id))
	}
}

func (w *queryWorld) hasChanged(id string) bool { return len(w.versions[id]) > 1 }

// unchanged returns the selected users who have not changed, in order.
func (w *queryWorld) unchanged(key func(person) int) []string {
	ids := slices.DeleteFunc(slices.Clone(w.ids), func(id string) bool {
		return w.hasChanged(id) || !w.isMember(w.versions[id][0])
	})
	if compare := w.inOrder(key); key != nil {
		slices.SortFunc(ids, func(a, b string) int { return compare(w.versions[a][0], w.versions[b][0]) })
	}

	return ids
}

func (w *queryWorld) checkUnchanged(listed []string, key func(person) int) {
	if got, want := slices.DeleteFunc(listed, w.hasChanged), w.unchanged(key); !slices.Equal(got, want) {
		w.t.Fatalf("%s: of the users who did not change,\n got %v,\nwant %v", w.name, got, want)
	}
}

func (w *queryWorld) newLimit() int { return 1 + len(w.ids)*w.random.IntN(12)/30 }

// checkWalk follows the cursors to the end. Each user who does not change must appear once, and in order.
func (w *queryWorld) checkWalk(order string, limit int, key func(person) int) {
	parameters := order + "&limit=" + strconv.Itoa(limit) + "&after="
	w.begin(parameters, false)

	var listed []string
	for cursor, pages := "", 0; cursor != "" || pages == 0; pages++ {
		if pages > 10*len(w.ids) {
			w.t.Fatalf("%s: the walk does not end", w.name)
		}
		ids, result := w.readPage(parameters+cursor, key)
		listed, cursor = append(listed, ids...), result.Next
	}
	w.checkUnchanged(listed, key)
}

// checkOffsets pages by offset. That is as exact as a walk only if no user enters or leaves the selection. Otherwise
// each change can shift a page by one, but no page has a hole.
func (w *queryWorld) checkOffsets(keepsMembers bool) {
	limit := w.newLimit()
	w.begin("&limit="+strconv.Itoa(limit)+", by offset", keepsMembers)

	var listed []string
	for offset := 0; offset < len(w.ids); offset += limit {
		ids, _ := w.readPage(fmt.Sprintf("&limit=%d&offset=%d", limit, offset), nil)
		listed = append(listed, ids...)

		all := w.unchanged(nil)
		if ids = slices.DeleteFunc(ids, w.hasChanged); len(ids) > 0 {
			from := all[slices.Index(all, ids[0]):]
			if !slices.Equal(ids, from[:min(len(ids), len(from))]) {
				w.t.Fatalf("%s: of the users who did not change, the page at %d has %v of %v", w.name, offset, ids, from)
			}
		}
	}
	if keepsMembers {
		w.checkUnchanged(listed, nil)
	}
}

// frameInFlight is a request on its way to a node or, once it has a response, on its way back.
type frameInFlight struct {
	node              string
	request, response *wire.Message
	deliver           func(*wire.Message)
	delay             int // how often it is passed over
}

// run serves a query. Whenever the router can do no more, one random frame is executed or delivered.
func (w *queryWorld) run(q *api.ListQuery) Result {
	var result Result
	var err error
	ended := make(chan struct{})
	turn, isHurried := w.random.IntN(1<<16), w.random.IntN(2) == 0
	go func() {
		defer close(ended)
		result, err = w.runJob(q, turn, isHurried)
	}()

	var frames []frameInFlight
	for {
		synctest.Wait()
		frames = append(frames, w.takeFrames()...)
		if len(frames) == 0 && host.IsClosed(ended) {
			break
		}
		if len(frames) == 0 { // the router pauses after refusals
			time.Sleep(time.Second)
			continue
		}

		i := w.random.IntN(len(frames))
		for frames[i].delay > 0 {
			frames[i].delay--
			i = w.random.IntN(len(frames))
		}
		if f := &frames[i]; f.response == nil {
			w.change(w.ids[w.random.IntN(len(w.ids))])
			f.response, f.delay = w.execute(f.node, f.request), w.random.IntN(2)*w.random.IntN(20)
			for _, user := range f.response.Records { // the changes most likely to confuse a merge
				w.change(user.ID)
			}
		} else {
			f.deliver(f.response)
			frames = slices.Delete(frames, i, i+1)
		}
	}

	if err != nil {
		w.t.Fatalf("%s: %v", w.name, err)
	}

	return result
}

// execute returns a node's response. Some are refusals, after which a query goes on at another replica or source.
func (w *queryWorld) execute(node string, m *wire.Message) *wire.Message {
	usesIndex := m.Selection != nil && m.Selection.Index != ""
	switch luck := w.random.IntN(50); {
	case luck < 2 && m.Kind != wire.Get: // a get would be retried by the real clock
		return &wire.Message{Kind: wire.Error, Code: wire.Unavailable}
	case usesIndex:
		return w.searchShards(m, luck == 2)
	}

	return w.store.Respond(node, m)
}

// searchShards responds like a node that searches several shards by indexes (rule R109). It walks some way along the
// query's order, and then some way along the stored one, where it keeps only the best matches.
func (w *queryWorld) searchShards(m *wire.Message, givesUp bool) *wire.Message {
	q := *m.Selection
	matcher := search.NewMatcher(&q)
	hits := &wire.Message{Kind: wire.Hits, Shard: m.Set[0], After: m.After, Rank: q.Above, More: true,
		Wasted: uint64(w.random.IntN(search.CheapWork(1) / 2))}
	if givesUp {
		hits.Code = wire.TooMany
	}

	var left, found []ranked // in the stored order
	start := storedRank(w.store.Layout, string(m.After))
	for _, s := range m.Set {
		for _, user := range w.store.Ordered(int(s)) {
			follows := bytes.Compare(storedRank(w.store.Layout, user.ID), start) > 0
			if follows && search.Matches(matcher, &user) {
				left = append(left, ranked{bytes.Clone(matcher.Rank), user})
			}
		}
	}
	byRank := func(a, b ranked) int { return bytes.Compare(a.rank, b.rank) }
	some := func(most int) int { return min(most, w.random.IntN(2*most+1)) }

	if q.Order != "" && w.random.IntN(3) > 0 {
		found = slices.SortedFunc(slices.Values(left), byRank)[:some(min(len(left), int(m.Limit)))]
		for _, r := range found {
			hits.Rank = r.rank
		}
		left = slices.DeleteFunc(left, func(r ranked) bool { return bytes.Compare(r.rank, hits.Rank) <= 0 })
	}
	if len(found) == 0 || w.random.IntN(2) == 0 {
		n := some(len(left))
		if q.Order == "" && !q.Count {
			n = min(n, int(m.Limit))
		}
		found, hits.More = append(found, left[:n]...), n < len(left)
		if n > 0 {
			s, _ := shard.ShardOf(w.store.Layout, left[n-1].user.ID)
			hits.Shard, hits.After = uint64(s), []byte(left[n-1].user.ID)
		}
		if hits.More { // it may also stop between two shards
			if s, _ := shard.ShardOf(w.store.Layout, left[n].user.ID); uint64(s) > hits.Shard {
				hits.Shard, hits.After = uint64(s), nil
			}
		}
	}

	if q.Count {
		hits.Users = uint64(len(found))
		return hits
	}
	slices.SortStableFunc(found, byRank)
	for _, r := range found[:min(len(found), int(m.Limit))] {
		hits.Records = append(hits.Records, r.user)
	}

	return hits
}

// never is a timeout that neither the real clock nor the virtual one reaches.
const never = 1000 * time.Hour

// connect creates a router whose links are served by run.
func (w *queryWorld) connect(indexedFields []string) {
	set := ViewSet{Views: w.store.Views, Heard: true, Indexed: Indexed{Names: indexedFields}}
	for i := range w.store.Layout.Nodes {
		name := "db-" + strconv.Itoa(i)
		link := newLink(name, never, nil)
		if w.random.Uint64N(3) > 0 { // a third were never connected, so no survey may rely on them
			link.shared.Store(&clockOffset{})
		}
		set.Nodes = append(set.Nodes, Node{Name: name, Links: []*Link{link}})
	}
	w.router = &Router{Config: Config{Deadline: never, Try: never, SlowRequest: never, Links: 1}, Layout: w.store.Layout,
		Views: NewViews(set), gate: gateWith(0), metrics: NoMetrics()}
}

// runJob runs a query as the router's callers do. A hurried one ends its page as early as it may.
func (w *queryWorld) runJob(q *api.ListQuery, turn int, isHurried bool) (Result, error) {
	caller := Caller{Began: host.Clock() - 1, Timeout: never, ScanTimeout: never, Round: never}
	if isHurried {
		caller.Round = 1
	}
	j := NewJob(q, caller)
	j.turn = turn

	for Advance(w.router, &j) {
		if j.Step == StepLookup {
			Do(w.router, LookupWave(w.router, nil, &j), j.WaveBegan)
		}
		if j.Step != StepAdmit {
			j.Err = j.Read(w.router, &j)
		}
	}

	return j.Result, j.Err
}

// takeFrames returns the frames that the router has sent since the last call.
func (w *queryWorld) takeFrames() (frames []frameInFlight) {
	for _, node := range w.router.Views.Load().Nodes {
		for link := node.Links[0]; len(link.requests) > 0; {
			r := <-link.requests
			deliver := func(m *wire.Message) { r.reply <- reply{message: m, attempt: r.attempt, to: r.to} }
			received := asReceived(w.t, r.message)
			frames = append(frames, frameInFlight{node: node.Name, request: received, deliver: deliver})
		}
	}

	return frames
}
