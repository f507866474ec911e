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
	"tandem/gateway/api"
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
	value, kind := sqlAttribute(path)
	members := "exists (select 1 from json_each(attributes, '$." + path + "') where "
	arg, sameType := oneOf(r, queryScalars...), " in ('integer', 'real')"
	switch arg.(type) {
	case string:
		sameType = " = 'text'"
	case bool:
		sameType = " in ('true', 'false')"
	}

	switch r.IntN(10) {
	case 0:
		return "attributes." + path + ":*", members + "value != '')"
	case 1:
		filter, sql = "attributes."+path+":?", members+"type"+sameType+" and value = "+sqlLiteral(arg)+")"
	case 2:
		arg = oneOf(r, "KING", "a k", "o'k", "7@")
		filter, sql = "?", "name || '/' || email like "+sqlLiteral(fmt.Sprint("%", arg, "%"))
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
		if field[0] != 'a' {
			value, kind = field, "'text'"
		}
		part := map[string]string{"starts_with": "1, ", "ends_with": "-"}[function]
		arg, filter = text, function+"("+field+", ?)"
		sql = fmt.Sprintf("%s = 'text' and substr(%s, %slength(%s)) = %[4]s", kind, value, part, sqlLiteral(text))
		if field == "email" {
			sql += " collate nocase"
		}
	default:
		filter, sql = "attributes."+path+op+"?", kind+sameType+" and "+value+op+sqlLiteral(arg)
		if op == "!=" {
			sql = kind + " != 'null' and not (" + strings.Replace(sql, op, "=", 1) + ")"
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

// randomQuery returns a query and the same in SQL. Most require values that an index or a constraint can find.
func randomQuery(r *rand.Rand, users []client.User) (q client.Query, sql string) {
	q.Filter, sql = randomCondition(r, users, &q, r.IntN(4))
	u := oneOf(r, users...)
	alternatives := randomAlternatives(r, users)
	required := oneOf(r, "", "", "", alternatives, alternatives, "email='"+u.Email+"'", fmt.Sprint("group=", u.Group), "attributes.nick='"+u.ID+"'")
	if required != "" {
		nick, _ := sqlAttribute("nick")
		seat, _ := sqlAttribute("seat")
		q.Filter += " AND " + required
		sql += " and " + strings.NewReplacer("group", `"group"`, "attributes.nick", nick, "attributes.seat", seat).Replace(required)
	}

	order, direction := "", oneOf(r, "", " desc")
	switch field := oneOf(r, "", "", "id", "name", "email", "group", "created", "updated", "a", "n.b"); field {
	case "":
	case "a", "n.b":
		value, kind := sqlAttribute(field)
		q.OrderBy = "attributes." + field + direction
		order = fmt.Sprintf("%[1]s in ('null', 'array'), %[1]s not in ('true', 'false')%[3]s, iif(%[1]s = 'array', null, %[2]s)%[3]s, ",
			kind, value, direction)
	default:
		q.OrderBy, order = field+direction, `"`+field+`"`+direction+", "
	}
	q.PageSize = oneOf(r, 90, 300, 1000)
	if required == alternatives {
		q.PageSize = oneOf(r, 1, 4, 100)
	}

	return q, "select id from users where " + sql + " order by " + order + "id"
}

func createQueryUsers(t *testing.T, r *rand.Rand, c *client.Client) (users []client.User, rows [][]any) {
	object := func() map[string]any {
		o := map[string]any{}
		for range 2 {
			scalar := oneOf(r, queryScalars...)
			o[oneOf(r, "a", "b")] = oneOf[any](r, scalar, scalar, scalar, nil, []any{}, []any{scalar, oneOf(r, queryScalars...)})
		}
		return o
	}

	seats := map[int64]int{}
	for i := range 600 {
		group := r.Int64N(4) - 1
		seats[group]++
		id, attributes := fmt.Sprint("u", i), object()
		attributes["n"], attributes["nick"] = object(), id
		attributes["seat"] = fmt.Sprint(seats[group])
		encoded, _ := json.Marshal(attributes)
		u, err := c.Create(t.Context(), client.User{ID: id, Name: oneOf(r, queryNames...), Group: group,
			Email: fmt.Sprint(oneOf(r, "m", "M"), r.IntN(200), "@x"), Attributes: encoded})
		succeed(t, err)
		users = append(users, u)
		rows = append(rows, []any{id, u.Name, u.Email, u.Group, u.Created.UnixMilli(), u.Updated.UnixMilli(), string(encoded)})
	}

	return users, rows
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
	users, rows := createQueryUsers(t, r, clients["direct"])
	queries, statements := make([]client.Query, 200), make([]string, 200)
	for i := range queries {
		queries[i], statements[i] = randomQuery(r, users)
	}

	input, _ := json.Marshal([]any{rows, statements})
	oracle := exec.Command("python3", "-X", "utf8", "-c", sqliteOracle)
	oracle.Stdin, oracle.Stderr = bytes.NewReader(input), t.Output()
	output, err := oracle.Output()
	var want [][]string
	succeed(t, cmp.Or(err, json.Unmarshal(output, &want)))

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
	})
	for range 20 {
		path := "/api/user?filter=" + url.QueryEscape(randomAlternatives(r, users))
		if source := c.must(200, "GET", path, "").header.Get(api.SourceHeader); source != "unique" {
			t.Errorf("%s: got the source %s", path, source)
		}
	}
	during("with indexes", len(queries), func() {})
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
		for _, filter := range []string{"group=1 OR 2", "attributes.a!=10", `id=a OR attributes.nick=""`} {
			if _, err := via.Page(t.Context(), client.Query{Filter: filter, Strict: true}); !errors.Is(err, client.ErrInvalid) {
				t.Errorf("%s: got %v, want ErrInvalid", filter, err)
			}
		}
	}
}
