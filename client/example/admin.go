package main

import (
	"context"
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"html/template"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"tandem/client"
)

//go:embed admin.html
var adminHTML string

// adminPage is what admin.html shows.
type adminPage struct {
	Search, Org string
	Rows        []adminRow
	First, Last int
	Total       int
	Next        string // the cursor of the next page
}

type adminRow struct {
	client.User
	Attributes map[string]any
}

// newestUsers returns the page of users that a form asks for, newest first. With indexes on created and
// attributes.orgs, only a search among all users needs a scan.
func newestUsers(ctx context.Context, c *client.Client, form url.Values) (adminPage, error) {
	shown := adminPage{Search: strings.TrimSpace(form.Get("search")), Org: strings.TrimSpace(form.Get("org"))}
	query := client.Query{
		Text:     shown.Search,
		OrderBy:  "created desc",
		Fields:   []string{"name", "email", "created", "attributes.plan"},
		PageSize: 50,
		Cursor:   form.Get("after"),
	}
	if shown.Org != "" { // an argument stays a value, whatever quotes or operators it contains
		query.Filter, query.Args = "attributes.orgs : ?", []any{shown.Org}
	}

	var page client.Page
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() (err error) {
		page, err = c.Page(ctx, query)
		return err
	})
	group.Go(func() (err error) {
		shown.Total, err = c.Count(ctx, query)
		return err
	})
	if err := group.Wait(); err != nil {
		return shown, err
	}

	for _, user := range page.Users {
		row := adminRow{User: user}
		_ = json.Unmarshal(user.Attributes, &row.Attributes) // they are either empty, or an object
		shown.Rows = append(shown.Rows, row)
	}

	seen, _ := strconv.Atoi(form.Get("seen")) // a cursor has no position, so the link to the next page carries it
	shown.First, shown.Last = seen+1, seen+len(page.Users)
	shown.Next = page.Next

	return shown, nil
}

// serveAdmin serves the administration page. It has no login, so it answers only on this machine, and under no host
// name, which another site could point here.
func serveAdmin(c *client.Client, port string) error {
	html := template.Must(template.New("admin").Parse(adminHTML))
	mux := http.NewServeMux()
	mux.HandleFunc("GET 127.0.0.1/{$}", func(w http.ResponseWriter, r *http.Request) {
		page, err := newestUsers(r.Context(), c, r.URL.Query()) // the queries end if the browser leaves
		switch {
		case errors.Is(err, client.ErrInvalid):
			http.Error(w, err.Error(), http.StatusBadRequest)
		case err != nil:
			http.Error(w, err.Error(), http.StatusBadGateway)
		default:
			_ = html.Execute(w, page) // fails only if the browser has left
		}
	})

	listener, err := net.Listen("tcp", net.JoinHostPort("127.0.0.1", port))
	if err != nil {
		return fmt.Errorf("--admin: expected a free port: %w", err)
	}
	fmt.Printf("The administration page is at http://%s/\n", listener.Addr())

	server := http.Server{Handler: mux, ReadHeaderTimeout: 10 * time.Second}
	return server.Serve(listener)
}
