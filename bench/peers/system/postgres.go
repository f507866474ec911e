package system

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"tandem/bench/peers/loop"
)

// All callers share one pool. Of 16, 32 and 64 connections on two cores, writes were fastest with the most, which share
// syncs, and reads with the fewest.
const (
	postgresConnections = 64
	postgresReaders     = 16
)

const (
	// The free space in each page lets an update leave the index alone.
	schemaSQL = `CREATE TABLE users (id text PRIMARY KEY, name text, email text, "group" bigint, attributes jsonb)
		WITH (fillfactor = 90)`
	uniqueSQL = `CREATE UNIQUE INDEX ON users (email)`
	createSQL = `INSERT INTO users VALUES ($1, $2, $3, $4, $5)`
	updateSQL = `UPDATE users SET name = $2, email = $3, "group" = $4, attributes = attributes || $5 WHERE id = $1`
	readSQL   = `SELECT id, name, email, "group", attributes FROM users WHERE id = $1`
	loginSQL  = `SELECT id, name, email, "group", attributes FROM users WHERE email = $1`

	// It returns only the balance, while Tandem returns the whole account.
	incrementSQL = `UPDATE users
		SET attributes = jsonb_set(attributes, '{credits}', to_jsonb((attributes->'credits')::numeric - 5))
		WHERE id = $1 AND (attributes->'credits')::numeric >= 5 RETURNING (attributes->'credits')::bigint`

	standbySQL = `SELECT FROM pg_stat_replication WHERE sync_state = 'sync' AND state = 'streaming'`

	// The CPU time of a process that has exited cannot be read, so this omits the short-lived ones.
	processesSQL = `SELECT array_agg(pid) FROM pg_stat_activity WHERE backend_type <> 'autovacuum worker'`
)

// Postgres returns a PostgreSQL primary with a synchronous standby, called through pgx. bin has the server's programs;
// "" selects the newest that Debian's packages have installed.
func Postgres(bin string) System {
	if installed, _ := filepath.Glob("/usr/lib/postgresql/*/bin/postgres"); bin == "" && len(installed) > 0 {
		bin = filepath.Dir(slices.Max(installed))
	}
	return System{Name: "postgres", Binary: filepath.Join(bin, "postgres"), Start: startPostgres, ThroughputOnly: true,
		UniqueEmails: true, Increments: true, Jobs: true,
		Remedy: "install the package postgresql, set --postgres-bin, or leave it out of --systems"}
}

type postgresCluster struct {
	bin          string // the prefix of its programs' paths
	at           Site
	primary      *pgxpool.Pool
	readers      chan struct{} // has an element for each read in flight
	incrementers chan struct{} // likewise
	pids         []int
}

func startPostgres(ctx context.Context, binary string, at Site) (_ Cluster, processes []Process, err error) {
	// Without a password, any local user could run programs as the server's owner.
	password, passwordFile := rand.Text(), filepath.Join(at.Dir, "password")
	owner, err := postgresOwner(at.Dir)
	if err = cmp.Or(err, os.WriteFile(passwordFile, []byte(password), 0o644)); err != nil {
		return nil, nil, err
	}

	bin, _ := filepath.Split(binary)
	var pools []*pgxpool.Pool
	for i, server := range []struct {
		connections int
		setUp       []string
	}{
		{postgresConnections, []string{"initdb", "--auth=scram-sha-256", "--pwfile", passwordFile, "--no-locale", "-EUTF8"}},
		{1, []string{"pg_basebackup", "-h127.0.0.1", fmt.Sprint("-p", at.Port), "--write-recovery-conf", "-cfast"}},
	} {
		data := filepath.Join(at.Dir, strconv.Itoa(i))
		cmd := exec.CommandContext(ctx, bin+server.setUp[0], append(server.setUp[1:], "-Ubench", "-D", data)...)
		cmd.Env = append(os.Environ(), "PGPASSWORD="+password)
		cmd.SysProcAttr = &syscall.SysProcAttr{Credential: owner}
		if out, err := cmd.CombinedOutput(); err != nil {
			return nil, processes, fmt.Errorf("%s: %w: %s", server.setUp[0], err, out)
		}

		p, err := Launch(Command{Owner: owner, Disk: at.Disk, Log: data + ".log", Stop: syscall.SIGQUIT, Argv: []string{
			binary, "-D", data, "-h127.0.0.1", fmt.Sprint("-p", at.Port+i), "--unix_socket_directories=",
			"--synchronous_standby_names=*", "--shared_buffers=1GB", "--max_wal_size=8GB"}})
		if err != nil {
			return nil, processes, err
		}
		processes = append(processes, p)

		pool, err := pgxpool.New(ctx, fmt.Sprintf("postgres://bench:%s@%s/postgres?sslmode=disable&pool_max_conns=%d",
			password, at.Addr(i), server.connections))
		if err != nil {
			return nil, processes, err
		}
		context.AfterFunc(ctx, pool.Close)
		pools = append(pools, pool)
		if err := Await(ctx, processes, pool.Ping); err != nil {
			return nil, processes, err
		}
	}

	c := postgresCluster{bin: bin, at: at, primary: pools[0], readers: make(chan struct{}, postgresReaders)}
	c.incrementers = make(chan struct{}, cmp.Or(at.CounterPool, postgresConnections))
	err = Await(ctx, processes, func(ctx context.Context) error { return c.primary.QueryRow(ctx, standbySQL).Scan() })
	if err == nil {
		_, err = c.primary.Exec(ctx, schemaSQL)
	}
	if err == nil && at.UniqueEmails {
		_, err = c.primary.Exec(ctx, uniqueSQL)
	}
	if err == nil {
		c.pids, err = postgresProcesses(ctx, pools)
	}
	return c, processes, err
}

// postgresOwner returns whom the servers run as, or nil for this user. PostgreSQL refuses to run as root, so root gives
// the directory to the user postgres.
func postgresOwner(dir string) (*syscall.Credential, error) {
	if os.Geteuid() != 0 {
		return nil, nil
	}

	var owner syscall.Credential
	account, err := user.Lookup("postgres")
	if err == nil {
		_, err = fmt.Sscan(account.Uid+" "+account.Gid, &owner.Uid, &owner.Gid)
	}
	if err != nil {
		return nil, fmt.Errorf("find a user other than root for PostgreSQL: %w", err)
	}
	return &owner, os.Chown(dir, int(owner.Uid), int(owner.Gid))
}

// postgresProcesses returns the ids of the servers' processes. Each connection has one, so it opens them all first.
func postgresProcesses(ctx context.Context, pools []*pgxpool.Pool) (all []int, err error) {
	for _, pool := range pools {
		var conn *pgxpool.Conn
		for range pool.Stat().MaxConns() {
			conn, err = pool.Acquire(ctx)
			if err != nil {
				return nil, err
			}
			defer conn.Release()
		}

		var pids []int
		if err := conn.QueryRow(ctx, processesSQL).Scan(&pids); err != nil {
			return nil, err
		}
		all = append(all, pids...)
	}
	return all, nil
}

func (c postgresCluster) Servers() []int { return c.pids }

func (c postgresCluster) Callers(_ context.Context, n int) ([]loop.Caller, error) {
	return slices.Repeat([]loop.Caller{c.send}, n), nil
}

// send runs one statement, which pgx has prepared. Unlike in Tandem, a write does not return the user.
func (c postgresCluster) send(ctx context.Context, operation string, u loop.User) error {
	if operation == loop.Increment {
		c.incrementers <- struct{}{}
		err := c.primary.QueryRow(ctx, incrementSQL, u.ID).Scan(new(int64))
		<-c.incrementers
		return err
	}
	if operation == loop.Read || operation == loop.Login {
		sql, key := readSQL, u.ID
		if operation == loop.Login {
			sql, key = loginSQL, u.Email
		}

		var got loop.User
		c.readers <- struct{}{}
		err := c.primary.QueryRow(ctx, sql, key).Scan(&got.ID, &got.Name, &got.Email, &got.Group, &got.Attributes)
		<-c.readers
		got.Attributes = withoutPadding(got.Attributes)
		return cmp.Or(err, loop.Check(got, u))
	}

	sql, attributes := createSQL, u.Attributes
	if operation == loop.Update {
		sql, attributes = updateSQL, u.Patch
	}
	tag, err := c.primary.Exec(ctx, sql, u.ID, u.Name, u.Email, u.Group, attributes)
	if err == nil && tag.RowsAffected() == 0 {
		return pgx.ErrNoRows
	}
	return err
}

// withoutPadding removes, in place, the space that jsonb prints after each colon and comma. No string of an account has
// such a space. json.Compact would charge PostgreSQL for a parser that the other systems' callers do not run.
func withoutPadding(text []byte) []byte {
	kept := text[:0]
	var previous byte
	for _, c := range text {
		if c != ' ' || (previous != ':' && previous != ',') {
			kept = append(kept, c)
		}
		previous = c
	}
	return kept
}
