package cli

import (
	"fmt"
	"io"
	"os"

	"tandem/gateway/client"
)

// importFlags are the flags of "gateway import".
type importFlags struct {
	client.Flags
	File       string `arg:"" help:"File to read, or - for standard input."`
	Format     string `help:"ndjson or csv. The default is csv for a .csv file, otherwise ndjson." enum:",ndjson,csv" default:""`
	OnConflict string `help:"What to do if a user exists: fail rejects the line, skip keeps the user, replace overwrites it." enum:"fail,skip,replace" default:"fail"`
	First      int    `help:"Line number to start at. An interrupted import prints the value to resume with." default:"1"`
	Rejected   string `help:"File to which rejected lines are appended, with the reasons." default:"rejected.ndjson"`
}

const (
	importSenders = 4 // batches in flight
	exitRejected  = 1
)

// Help returns the details that kong prints for the command.
func (importFlags) Help() string {
	return "Creates users through a gateway. The file has one JSON object per line, or is CSV with the header id, " +
		"name, email, group. Exit code: 0 all lines imported, 1 some lines rejected, 2 incomplete (the output shows " +
		"how to resume)."
}

// Run runs "gateway import".
func (flags importFlags) Run(std streams) error {
	gateway, err := client.New(flags.Flags, requestTimeout)
	if err != nil {
		return exitError{ExitIncomplete, err}
	}

	in := std.in
	if flags.File != "-" {
		file, err := os.Open(flags.File)
		if err != nil {
			return exitError{ExitIncomplete, err}
		}
		defer file.Close()
		in = file
	}

	size, err := checkInput(in, flags.Rejected)
	if err != nil {
		return exitError{ExitIncomplete, err}
	}

	next := readNDJSON(in)
	if isCSV(flags.Format, flags.File) {
		next = readCSV(in)
	}

	ctx, cancel := cancelOnSignal()
	defer cancel()

	batches := make(chan importBatch)
	results := make(chan *importBatch)
	go cutBatches(ctx, next, flags, batches)
	for range importSenders {
		go sendBatches(ctx, gateway, flags, batches, results)
	}

	return collectResults(flags, size, results, cancel, std.log)
}

// checkInput returns the size of the input, or 0 if it is not a regular file. It rejects the --rejected file, which
// would grow for as long as it is read.
func checkInput(in io.Reader, rejected string) (int64, error) {
	file, isFile := in.(*os.File)
	if !isFile {
		return 0, nil
	}

	info, err := file.Stat()
	if err != nil || !info.Mode().IsRegular() {
		return 0, err
	}

	if other, err := os.Stat(rejected); err == nil && os.SameFile(info, other) {
		return 0, fmt.Errorf("--rejected %s: must differ from the input file", rejected)
	}

	return info.Size(), nil
}
