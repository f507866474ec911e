// Command pgrest serves Tandem's single-user REST endpoints from PostgreSQL, as a minimal custom service would. It is
// the baseline against which bench/compare.sh measures Tandem. It omits lists, preconditions and deadlines, so any bias
// in the comparison favors PostgreSQL.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"

	"github.com/alecthomas/kong"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/julienschmidt/httprouter"
)

type settings struct {
	Listen   string `required:"" help:"HTTP listen address (host:port)."`
	Database string `required:"" help:"PostgreSQL connection string."`
	Unique   bool   `help:"Keep emails unique, ignoring case, and serve GET /api/user?email=."`
}

// user is the JSON form of a user. An update leaves null fields unchanged.
type user struct {
	ID    string  `json:"id"`
	Name  *string `json:"name"`
	Email *string `json:"email"`
	Group *int64  `json:"group"`
}

const (
	schemaSQL = `CREATE TABLE IF NOT EXISTS users (id text PRIMARY KEY, name text, email text, "group" bigint)`
	createSQL = `INSERT INTO users VALUES ($1, $2, $3, $4) ON CONFLICT DO NOTHING RETURNING id, name, email, "group"`
	readSQL   = `SELECT id, name, email, "group" FROM users WHERE id = $1`
	updateSQL = `UPDATE users SET name = coalesce($2, name), email = coalesce($3, email), "group" = coalesce($4, "group")
		WHERE id = $1 RETURNING id, name, email, "group"`
	deleteSQL = `DELETE FROM users WHERE id = $1 RETURNING id, name, email, "group"`

	// The collation C folds only ASCII, as Tandem does, and is the fastest to compare.
	uniqueSQL = `CREATE UNIQUE INDEX IF NOT EXISTS emails ON users (lower(email COLLATE "C"))`
	lookupSQL = `SELECT id, name, email, "group" FROM users WHERE lower(email COLLATE "C") = lower($1 COLLATE "C")`
)

func main() {
	s := settings{}
	cli := kong.Parse(&s, kong.Name("pgrest"), kong.Description("Serve Tandem's single-user REST endpoints from PostgreSQL."))

	pool, err := pgxpool.New(context.Background(), s.Database)
	cli.FatalIfErrorf(err)
	_, err = pool.Exec(context.Background(), schemaSQL)
	cli.FatalIfErrorf(err)

	router := httprouter.New()
	router.POST("/api/user/", handleBody(pool, createSQL, http.StatusCreated, http.StatusConflict))
	router.PUT("/api/user/", handleBody(pool, updateSQL, http.StatusOK, http.StatusNotFound))
	router.GET("/api/user/:id", handleID(pool, readSQL))
	router.DELETE("/api/user/:id", handleID(pool, deleteSQL))
	if s.Unique {
		_, err = pool.Exec(context.Background(), uniqueSQL)
		cli.FatalIfErrorf(err)
		router.GET("/api/user", handleLookup(pool))
	}

	cli.FatalIfErrorf(http.ListenAndServe(s.Listen, router))
}

// handleBody returns a handler for requests whose body is a user.
func handleBody(pool *pgxpool.Pool, query string, successStatus, noRowStatus int) httprouter.Handle {
	return func(w http.ResponseWriter, r *http.Request, _ httprouter.Params) {
		u := user{}
		if err := json.NewDecoder(r.Body).Decode(&u); err != nil || u.ID == "" {
			http.Error(w, "the body must be a JSON user with an id", http.StatusBadRequest)
			return
		}

		respond(w, pool.QueryRow(r.Context(), query, u.ID, u.Name, u.Email, u.Group), successStatus, noRowStatus)
	}
}

// handleID returns a handler for requests whose path contains a user's ID.
func handleID(pool *pgxpool.Pool, query string) httprouter.Handle {
	return func(w http.ResponseWriter, r *http.Request, p httprouter.Params) {
		respond(w, pool.QueryRow(r.Context(), query, p.ByName("id")), http.StatusOK, http.StatusNotFound)
	}
}

// handleLookup returns a handler that lists the user with an email, if there is one.
func handleLookup(pool *pgxpool.Pool) httprouter.Handle {
	return func(w http.ResponseWriter, r *http.Request, _ httprouter.Params) {
		found := []user{{}}
		u := &found[0]
		email := r.URL.Query().Get("email")
		err := pool.QueryRow(r.Context(), lookupSQL, email).Scan(&u.ID, &u.Name, &u.Email, &u.Group)
		if errors.Is(err, pgx.ErrNoRows) {
			found = found[:0]
		} else if err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
			return
		}

		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(found)
	}
}

// respond sends the user that row contains, with successStatus. If the query returned no row, it sends noRowStatus
// without a body.
func respond(w http.ResponseWriter, row pgx.Row, successStatus, noRowStatus int) {
	u := user{}
	err := row.Scan(&u.ID, &u.Name, &u.Email, &u.Group)

	switch {
	case errors.Is(err, pgx.ErrNoRows):
		w.WriteHeader(noRowStatus)
	case err != nil:
		http.Error(w, err.Error(), http.StatusInternalServerError)
	default:
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(successStatus)
		_ = json.NewEncoder(w).Encode(u)
	}
}
