package e2e

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/url"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"tandem/bench/cluster"
	"tandem/client"
	"tandem/internal/slow"
	"tandem/wire/api"
)

// sqliteOracle reads users and statements, and prints the ids that each statement selects.
const sqliteOracle = `
import json, sqlite3, sys
users, statements = json.load(sys.stdin)
db = sqlite3.connect(':memory:')
db.execute('create table users (id, name, email collate nocase, "group", created, updated, attributes)')
db.executemany('insert into users values (?, ?, ?, ?, ?, ?, ?)', users)
json.dump([[row[0] for row in db.execute(s)] for s in statements], sys.stdout)
`

var (
	queryScalars = []any{-2.5, 0, 3, 10, int64(1) << 53, int64(1)<<53 + 1, true, false, "", "10", "Pro", "pro", "é", `a+b "c" }`}
	queryNames   = []string{"Ada King", "ada", "Alan O'Kay", "Grace King", ""}
	queryPaths   = []string{"a", "b", "n.a", "n.b"}
)

const (
	queryUsers     = 600
	rareValues     = 16 // each has about five users, as an attribute and as a group
	firstRareGroup = 100
)

func oneOf[T any](r *rand.Rand, list ...T) T { return list[r.IntN(len(list))] }

func sqlLiteral(v any) string {
	if text, ok := v.(string); ok {
		return "'" + strings.ReplaceAll(text, "'", "''") + "'"
	}
	return fmt.Sprint(v)
}

// sqlAttribute returns expressions for the value of an attribute and for its JSON type.
func sqlAttribute(path string) (value, kind string) {
	return "json_extract(attributes, '$." + path + "')", "coalesce(json_type(attributes, '$." + path + "'), 'null')"
}

// randomCondition returns a filter and the same in SQL, and adds the filter's arguments to q.
func randomCondition(r *rand.Rand, users []client.User, q *client.Query, depth int) (filter, sql string) {
	if depth > 0 && r.IntN(4) > 0 {
		a, sqlA := randomCondition(r, users, q, depth-1)
		b, sqlB := randomCondition(r, users, q, depth-1)
		form := oneOf(r, "(%s AND %s)", "(%s OR %s)", "(%s OR NOT %s)", "(NOT (%s AND %s))", "(NOT (%s OR %s))")
		return fmt.Sprintf(form, a, b), fmt.Sprintf(form, sqlA, sqlB)
	}

	op, u, path := oneOf(r, "=", "!=", "<", "<=", ">", ">="), oneOf(r, users...), oneOf(r, queryPaths...)
	// members begins a test of the attribute's value, or of each of its elements.
	_, kind := sqlAttribute(path)
	members := "exists (select 1 from json_each(attributes, '$." + path + "') where "
	if r.IntN(4) == 0 { // a path through an array of objects
		path, kind = "list.a", "'array'"
		members = "exists (select 1 from (select json_type(value, '$.a') as type, json_extract(value, '$.a') as value " +
			"from json_each(attributes, '$.list')) where "
	}
	arg, sameType := oneOf(r, queryScalars...), " in ('integer', 'real')"
	switch arg.(type) {
	case string:
		sameType = " = 'text'"
	case bool:
		sameType = " in ('true', 'false')"
	}

	switch r.IntN(11) {
	case 0:
		return "attributes." + path + ":*", members + "value != '')"
	case 1:
		filter, sql = "attributes."+path+":?", members+"type"+sameType+" and value = "+sqlLiteral(arg)+")"
	case 2:
		arg = oneOf(r, "KING", "a k", "o'k", "7@")
		filter, sql = "(?)", "name || '/' || email like "+sqlLiteral(fmt.Sprint("%", arg, "%"))
	case 3:
		field := oneOf(r, "id", "name", "email", "group")
		arg = map[string]any{"id": u.ID, "name": u.Name, "email": strings.ToUpper(u.Email), "group": u.Group}[field]
		filter, sql = field+op+"?", `"`+field+`"`+op+sqlLiteral(arg)
	case 4:
		field := oneOf(r, "created", "updated")
		arg, filter, sql = u.Created, field+op+"?", fmt.Sprint(field, op, u.Created.UnixMilli())
	case 5, 6:
		field, function := oneOf(r, "id", "name", "email", "attributes."+path), oneOf(r, "starts_with", "ends_with")
		text := oneOf(r, map[byte][]string{'i': {"u1", "1"}, 'n': {"A", "King", "a"}, 'e': {"M1", "7@X"}, 'a': {"1", "P", "ro", "é"}}[field[0]]...)
		part := map[string]string{"starts_with": "1, ", "ends_with": "-"}[function]
		arg, filter = text, function+"("+field+", ?)"
		affix := "substr(%s, " + part + "length(%s)) = %[2]s"
		switch field {
		case "id", "name":
			sql = fmt.Sprintf(affix, field, sqlLiteral(text))
		case "email":
			sql = fmt.Sprintf(affix, field, sqlLiteral(text)) + " collate nocase"
		default:
			sql = members + "type = 'text' and " + fmt.Sprintf(affix, "value", sqlLiteral(text)) + ")"
		}
	default:
		filter, sql = "attributes."+path+op+"?", members+"type"+sameType+" and value"+op+sqlLiteral(arg)+")"
		if op == "!=" {
			sql = kind + " != 'null' and not " + strings.Replace(sql, op, "=", 1)
		}
	}
	q.Args = append(q.Args, arg)

	return filter, "(" + sql + ")"
}

// randomAlternatives returns a filter that lookups can serve, once nick is unique and seat is unique per group. Its values
// come from few users, so that several find the same one.
func randomAlternatives(r *rand.Rand, users []client.User) string {
	alternatives := make([]string, oneOf(r, 2, 2, 5, 20))
	first := r.IntN(len(users) - len(alternatives))
	for i := range alternatives {
		u := users[first+r.IntN(len(alternatives))]
		alternatives[i] = oneOf(r, "id='"+u.ID+"'", "attributes.nick='"+u.ID+"'", "id='@'", "attributes.nick='nobody'",
			fmt.Sprintf("(attributes.seat='%d' AND (group=%d OR group=0))", r.IntN(9), u.Group))
	}
	return "(" + strings.Join(alternatives, " OR ") + ")"
}

// narrowCondition is a filter that an index serves and that few users match, and the same in SQL.
type narrowCondition struct{ filter, sql string }

// narrowConditions returns a condition for each kind of index, by a value from 0 to rareValues-1.
func narrowConditions(v int) []narrowCondition {
	rare, _ := sqlAttribute("rare")
	nested, _ := sqlAttribute("n.rare")
	inList := "exists (select 1 from json_each(attributes, '$.list') where json_extract(value, '$.a') = 'r%d')"

	return []narrowCondition{
		{fmt.Sprint("attributes.rare=", v), fmt.Sprint(rare, "=", v)},
		{fmt.Sprintf("(attributes.rare>=%d AND attributes.rare<%d)", v, v+2), fmt.Sprint(rare, " in (", v, ",", v+1, ")")},
		{fmt.Sprint("attributes.n.rare=", v), fmt.Sprint(nested, "=", v)},
		{fmt.Sprintf("attributes.list.a:'r%d'", v), fmt.Sprintf(inList, v)},
		{fmt.Sprintf("attributes.list.a='r%d'", v+1), fmt.Sprintf(inList, v+1)},
		{fmt.Sprintf("email='M%d@x'", v), fmt.Sprintf("email='m%d@x'", v)},
		{fmt.Sprint("group=", firstRareGroup+v), fmt.Sprint(`"group"=`, firstRareGroup+v)},
	}
}

// randomUnion returns alternatives from several indexes, unique values and ids. Some users match more than one.
func randomUnion(r *rand.Rand) (filter, sql string) {
	var filters, statements []string
	nick, _ := sqlAttribute("nick")
	for range oneOf(r, 1, 2, 3, 8) {
		id := fmt.Sprintf("'u%d'", r.IntN(queryUsers))
		choices := append(narrowConditions(r.IntN(rareValues)), narrowCondition{"id=" + id, "id=" + id},
			narrowCondition{"attributes.nick=" + id, nick + "=" + id})
		choice := oneOf(r, choices...)
		filters, statements = append(filters, choice.filter), append(statements, choice.sql)
	}
	return "(" + strings.Join(filters, " OR ") + ")", "(" + strings.Join(statements, " or ") + ")"
}

// narrowQueries returns queries that must not scan once the indexes exist, and the same in SQL: each narrow condition
// by itself, in a union with each other one and with a unique value, and beside conditions with broad indexes.
func narrowQueries() (queries []client.Query, statements []string) {
	add := func(filter, sql string) {
		queries = append(queries, client.Query{Filter: filter, PageSize: 3})
		statements = append(statements, "select id from users where "+sql+" order by id")
	}

	conditions := narrowConditions(1)
	for i, c := range conditions {
		add(c.filter, c.sql)
		add("attributes.nick='u1' OR "+c.filter, "id='u1' or "+c.sql)
		add("created>2020-01-01 AND name>='' AND "+c.filter, c.sql)
		for _, other := range conditions[:i] {
			add(other.filter+" OR "+c.filter, other.sql+" or "+c.sql)
		}
	}
	return queries, statements
}

// randomQuery returns a query and the same in SQL. Most require values that an index or a constraint can find.
func randomQuery(r *rand.Rand, users []client.User) (q client.Query, sql string) {
	q.Filter, sql = randomCondition(r, users, &q, r.IntN(4))
	u := oneOf(r, users...)
	alternatives := randomAlternatives(r, users)
	required := oneOf(r, "", "", "", "", "", "", alternatives, alternatives, "email='"+u.Email+"'", fmt.Sprint("group=", u.Group), "attributes.nick='"+u.ID+"'")
	if required != "" {
		nick, _ := sqlAttribute("nick")
		seat, _ := sqlAttribute("seat")
		q.Filter += " AND " + required
		sql += " and " + strings.NewReplacer("group", `"group"`, "attributes.nick", nick, "attributes.seat", seat).Replace(required)
	}

	unions := 0
	if required == "" {
		unions = oneOf(r, 0, 1, 1, 2)
	}
	for range unions {
		filter, statement := randomUnion(r)
		q.Filter, sql = q.Filter+" AND "+filter, sql+" and "+statement
	}

	order, direction := "", oneOf(r, "", " desc")
	switch field := oneOf(r, "", "", "id", "name", "email", "group", "created", "updated", "a", "n.b", "rare", "n.rare",
		"list.a"); field {
	case "":
	case "a", "n.b", "rare", "n.rare", "list.a":
		value, kind := sqlAttribute(field)
		q.OrderBy = "attributes." + field + direction
		order = fmt.Sprintf("%[1]s in ('null', 'array'), %[1]s not in ('true', 'false')%[3]s, iif(%[1]s = 'array', null, %[2]s)%[3]s, ",
			kind, value, direction)
	default:
		q.OrderBy, order = field+direction, `"`+field+`"`+direction+", "
	}
	q.PageSize = oneOf(r, 90, 300, 1000)
	if required == alternatives || unions > 0 {
		q.PageSize = oneOf(r, 1, 4, 100)
	}

	return q, "select id from users where " + sql + " order by " + order + "id"
}

// randomUser returns a user whose attributes have every kind of value, or null, or none. seats counts those of each
// group.
func randomUser(r *rand.Rand, id string, seats map[int64]int) client.User {
	object := func() map[string]any {
		o := map[string]any{}
		for range 2 {
			scalar := oneOf(r, queryScalars...)
			o[oneOf(r, "a", "b")] = oneOf[any](r, scalar, scalar, scalar, nil, []any{}, []any{scalar, oneOf(r, queryScalars...)})
		}
		if r.IntN(5) == 0 {
			o["rare"] = oneOf[any](r, r.IntN(rareValues), r.IntN(rareValues), nil)
		}
		return o
	}

	attributes := object()
	attributes["n"] = oneOf[any](r, object(), object(), object(), nil, "no object")
	list := []any{}
	for range r.IntN(3) {
		value := oneOf[any](r, oneOf(r, queryScalars...), oneOf(r, queryScalars...), nil, fmt.Sprint("r", r.IntN(rareValues)))
		list = append(list, map[string]any{oneOf(r, "a", "a", "b"): value})
	}
	attributes["list"] = list

	group := r.Int64N(4) - 1
	if r.IntN(8) == 0 {
		group = firstRareGroup + r.Int64N(rareValues)
	}
	seats[group]++
	attributes["nick"], attributes["seat"] = id, fmt.Sprint(seats[group])

	encoded, _ := json.Marshal(attributes)
	return client.User{ID: id, Name: oneOf(r, queryNames...), Group: group, Attributes: encoded,
		Email: fmt.Sprint(oneOf(r, "m", "M"), r.IntN(200), "@x")}
}

// askSQLite returns the ids that each statement selects.
func askSQLite(t *testing.T, users []client.User, statements []string) (ids [][]string) {
	var rows [][]any
	for _, u := range users {
		rows = append(rows,
			[]any{u.ID, u.Name, u.Email, u.Group, u.Created.UnixMilli(), u.Updated.UnixMilli(), string(u.Attributes)})
	}

	input, _ := json.Marshal([]any{rows, statements})
	oracle := exec.Command("python3", "-X", "utf8", "-c", sqliteOracle)
	oracle.Stdin, oracle.Stderr = bytes.NewReader(input), t.Output()
	output, err := oracle.Output()
	succeed(t, cmp.Or(err, json.Unmarshal(output, &ids)))

	return ids
}

// compareQuery checks the count and all pages of a query.
func compareQuery(ctx context.Context, c *client.Client, q client.Query, want []string) error {
	if n, err := c.Count(ctx, q); err != nil || n != len(want) {
		return fmt.Errorf("got the count %d and the error %v, want %d", n, err, len(want))
	}

	var ids []string
	for more := true; more; more = q.Cursor != "" {
		page, err := c.Page(ctx, q)
		if err != nil || (page.Next != "" && len(page.Users) != q.PageSize) {
			return fmt.Errorf("got %d users and the error %v, want a full page", len(page.Users), err)
		}
		for _, u := range page.Users {
			ids = append(ids, u.ID)
		}
		q.Cursor = page.Next
	}
	if q.OrderBy == "" {
		slices.Sort(ids)
	}
	if !slices.Equal(ids, want) {
		return fmt.Errorf("got %v, want %v", ids, want)
	}

	return nil
}

func TestQueriesAgreeWithSQLite(t *testing.T) {
	slow.Test(t, "runs over 200 queries in each of five phases")
	t.Parallel()
	if _, err := exec.LookPath("python3"); err != nil {
		t.Skip(err)
	}
	plan := planWithoutFailover(t, 4) // the test counts the nodes that a scan touches
	plan.Shards = 8
	c := startPlan(t, plan)
	clients := map[string]*client.Client{}
	for transport, url := range c.clientURLs() {
		clients[transport] = connect(t, url, client.Options{})
	}

	r := rand.New(rand.NewPCG(3, 4))
	users, seats := make([]client.User, queryUsers), map[int64]int{}
	for i := range users {
		var err error
		users[i], err = clients["direct"].Create(t.Context(), randomUser(r, fmt.Sprint("u", i), seats))
		succeed(t, err)
	}

	queries, statements := narrowQueries()
	narrow := len(queries)
	for _, field := range []string{"rare", "n.rare"} { // the second page crosses into the users without a value
		value, _ := sqlAttribute(field)
		for _, direction := range []string{"", " desc"} {
			queries = append(queries, client.Query{OrderBy: "attributes." + field + direction, PageSize: 40})
			statements = append(statements, "select id from users order by "+value+direction+" nulls last, id")
		}
	}
	for range 200 {
		q, statement := randomQuery(r, users)
		queries, statements = append(queries, q), append(statements, statement)
	}
	want := askSQLite(t, users, statements)

	// during runs queries over both transports while something happens: at least n, and on until it has ended.
	during := func(phase string, n int, happen func()) {
		var running sync.WaitGroup
		defer running.Wait()
		happening, end := context.WithCancel(t.Context())
		defer end()

		for transport, via := range clients {
			running.Go(func() {
				for k := 0; !t.Failed() && (k < n || happening.Err() == nil); k++ {
					i := k % len(queries)
					if err := compareQuery(t.Context(), via, queries[i], want[i]); err != nil {
						t.Errorf("%s, %s: %+v\n%s\n%v", phase, transport, queries[i], statements[i], err)
					}
				}
			})
		}
		happen()
	}

	c.touches(t, "count", 1, 3, 200, "GET", "/api/user/count?filter=king", "")
	c.touches(t, "order", 1, 3, 200, "GET", "/api/user?order_by=name", "")
	during("without indexes", len(queries), func() {})
	during("indexing", 0, func() {
		for path, filter := range map[string]string{"indexes/email": "email=a", "indexes/group": "group=1",
			"indexes/attributes.a": "attributes.a:1", "indexes/name": "name=a", "indexes/created": "created>2020-01-01",
			"unique/attributes.nick": "attributes.nick=a", "unique/attributes.seat+per-group": "attributes.seat=a+group=1"} {
			c.must(200, "PUT", "/admin/"+path, "")
			source := map[bool]string{true: "unique", false: "index"}[strings.HasPrefix(path, "unique")]
			for began := time.Now(); c.must(200, "GET", "/api/user/count?filter="+filter, "").header.Get(api.SourceHeader) != source; {
				if time.Sleep(20 * time.Millisecond); time.Since(began) > time.Minute {
					t.Fatalf("%s is not used", path)
				}
			}
		}
		for _, name := range []string{"rare", "n.rare", "n.b", "list.a"} {
			c.must(200, "PUT", "/admin/indexes/attributes."+name, "")
		}
		// One query's source proves nothing about the next, which may ask other replicas.
		awaitText(t, "the indexes", func() (string, error) {
			var list api.ClusterIndexes
			err := json.Unmarshal([]byte(c.must(200, "GET", "/admin/indexes", "").body), &list)
			unready := slices.DeleteFunc(list.Indexes, func(i api.IndexStatus) bool { return i.State == api.IndexReady })
			return fmt.Sprint("not ready: ", unready), err
		}, "not ready: []")
	})
	for i, q := range queries[:narrow] {
		if len(want[i]) == 0 {
			t.Errorf("%s selects nobody", q.Filter)
		}
		for _, path := range []string{"/api/user", "/api/user/count"} {
			got := c.must(200, "GET", path+"?filter="+url.QueryEscape(q.Filter), "")
			if source := got.header.Get(api.SourceHeader); source != "index" {
				t.Errorf("%s, %s: got the source %s", path, q.Filter, source)
			}
		}
	}
	for range 20 {
		path := "/api/user?filter=" + url.QueryEscape(randomAlternatives(r, users))
		if source := c.must(200, "GET", path, "").header.Get(api.SourceHeader); source != "unique" {
			t.Errorf("%s: got the source %s", path, source)
		}
	}
	during("with indexes", len(queries), func() {})

	// So far the backfill has written all records. Now values appear, change, and become null or missing.
	for i := 0; i < len(users); i += 4 {
		_, err := clients["direct"].Replace(t.Context(), randomUser(r, users[i].ID, seats))
		succeed(t, err)
		users[i], err = clients["direct"].Get(t.Context(), users[i].ID)
		succeed(t, err)
	}
	want = askSQLite(t, users, statements)
	during("a kill", len(queries), func() {
		time.Sleep(50 * time.Millisecond) // so that it hits queries in flight
		c.kill(1)
	})
	c.start(1)
	c.settle()
	during("a move", 50, func() {
		c.change(cluster.Change{Action: "drain", Node: "db-2"})
		c.awaitNodes([]string{"db-0", "db-1", "db-3"})
	})

	for _, via := range clients {
		_, err := via.Count(t.Context(), client.Query{Filter: "group=?", Args: []any{"x"}})
		if got, _ := errors.AsType[client.Error](err); got.Class != client.ErrInvalid || got.Position != 7 {
			t.Errorf("got %#v, want ErrInvalid at 7", err)
		}
		for _, filter := range []string{"group=1 OR 2", " ", `id=a OR attributes.nick=""`} {
			if _, err := via.Page(t.Context(), client.Query{Filter: filter}); !errors.Is(err, client.ErrInvalid) {
				t.Errorf("%s: got %v, want ErrInvalid", filter, err)
			}
		}
		succeed(t, errOf(via.Count(t.Context(), client.Query{Filter: "group=1 OR 2", Lenient: true})))
	}
}
