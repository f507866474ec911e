package system

// Operated is the cluster of a System with Jobs.
type Operated interface{ Tools() Tools }

// Commands are command lines that run in order, and share a working directory.
type Commands [][]string

// Tools says how an operator does each job with a system's own programs.
type Tools struct {
	Env []string

	Import, Export  Commands // from ImportFile, and to ExportFile
	Backup, Restore Commands
	Index           Commands // on the attribute company
	CheckIndex      Commands // fail unless that index exists and is usable
	Tidy            Commands // do the work after an import that would otherwise start during a later job
}

// The NDJSON files of the jobs.
const (
	ImportFile = "import.ndjson"
	ExportFile = "export.ndjson"
)

func (c tandemCluster) Tools() Tools {
	tandem := func(args ...string) Commands {
		return Commands{append([]string{c.binary, "--gateway=http://" + c.at.Addr(Nodes)}, args...)}
	}
	return Tools{
		// The secrets would become private, and Tandem's exports and logins would then return less than PostgreSQL's.
		Import:     tandem("import", ImportFile, "--public=password,totp"),
		Export:     tandem("export", ExportFile),
		Backup:     tandem("backup", "backup"),
		Restore:    tandem("restore", "backup"),
		Index:      tandem("index", "create", "attributes.company", "--force"),
		CheckIndex: tandem("user", "count", "--no-scan", `--filter=attributes.company="Acme"`),
	}
}

func (c postgresCluster) Tools() Tools {
	// No account has these characters, so each line is one value, and nothing is escaped.
	const verbatim = ` (FORMAT csv, QUOTE E'\1', DELIMITER E'\2')`

	database := "--dbname=postgres://bench@" + c.at.Addr(0) + "/postgres?sslmode=disable"
	psql := func(statements ...string) []string {
		argv := []string{c.bin + "psql", database, "--no-psqlrc", "--set=ON_ERROR_STOP=1"}
		for _, s := range statements {
			argv = append(argv, "--command="+s)
		}
		return argv
	}
	return Tools{
		Env: []string{"PGPASSWORD=" + c.primary.Config().ConnConfig.Password},
		Import: Commands{psql(`CREATE TEMPORARY TABLE lines (u jsonb)`, `\copy lines FROM `+ImportFile+verbatim,
			`INSERT INTO users SELECT u->>'id', u->>'name', u->>'email', (u->'group')::bigint, u->'attributes' FROM lines`,
			`ANALYZE users`)},
		Export: Commands{psql(`\copy (SELECT row_to_json(users) FROM users) TO ` + ExportFile + verbatim)},
		Backup: Commands{{c.bin + "pg_dump", database, "-Fc", "-Z1", "--file=backup"}},
		// A new cluster has an empty table, which --clean drops.
		Restore: Commands{{c.bin + "pg_restore", database, "-j2", "--clean", "--if-exists", "backup"},
			psql(`ANALYZE users`)},
		Index: Commands{psql(`CREATE INDEX CONCURRENTLY company ON users ((attributes->>'company'))`)},
		CheckIndex: Commands{psql(
			`DO $$ BEGIN ASSERT (SELECT indisvalid FROM pg_index WHERE indexrelid = 'company'::regclass); END $$`)},
		Tidy: Commands{psql(`VACUUM users`, `CHECKPOINT`)},
	}
}
