package main

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"time"

	"tandem/bench/check"
	"tandem/bench/cluster"
	"tandem/bench/httpload"
	"tandem/bench/load"
	"tandem/bench/report"
	"tandem/bench/rig"
	"tandem/bench/target"
	"tandem/bench/workload"
)

// attributesCommand is "bench attributes": it measures what merging attributes costs.
type attributesCommand struct {
	Rounds      int           `help:"Number of rounds; each measures both kinds of update." default:"8"`
	Duration    time.Duration `help:"How long each kind of update runs in a round." default:"3s"`
	Connections int           `help:"Number of connections, each with one write in flight." default:"64"`
	Records     uint64        `help:"Number of users for each kind of update." default:"10000"`
	rig.BinFlag
	Dir string `help:"The cluster's data directory (default: tandem-attributes in the temporary directory)." type:"path"`
}

const (
	// With these, a user's attributes have 1,026 bytes.
	attributeKeys = 25
	valueFormat   = "%030d"

	minPatchRatio = 0.8 // the target for the rate of updates of an attribute, relative to those of a name
)

// updateKind is one of the two loads that are compared. Each has the users of its own seed.
type updateKind struct {
	seed   uint64
	change func(workload.User) workload.User // gives a generated user its 1 KiB
	fields func(pass uint64) string          // the JSON members that an update sends in a pass over the users
}

// updateKinds returns the updates of a long name, and those of one among many attributes. The name consists of the
// attributes' text, so that both compress alike.
func updateKinds() [2]updateKind {
	var members []string
	for key := range uint64(attributeKeys) {
		members = append(members, fmt.Sprintf(`"key%02d":"%.30s"`, key, workload.MakeUser(0, key).ID))
	}
	attributes := "{" + strings.Join(members, ",") + "}"
	name := strings.ReplaceAll(attributes, `"`, "'")

	return [2]updateKind{
		{1, func(u workload.User) workload.User { return workload.Merge(u, workload.User{Name: name}) },
			func(pass uint64) string { return fmt.Sprintf(`"name":"`+valueFormat+`%s"`, pass, name[30:]) }},
		{2, func(u workload.User) workload.User { return workload.Merge(u, workload.User{Attributes: attributes}) },
			func(pass uint64) string {
				return fmt.Sprintf(`"attributes":{"key%02d":"`+valueFormat+`"}`, pass%attributeKeys, pass)
			}},
	}
}

// Help describes the method.
func (attributesCommand) Help() string {
	return `Two closed loops run on one cluster, in alternating order. One replaces the name, and the other one key
among 25 attributes. The median ratio of their rates must be at least 0.8.`
}

// Run alternates between both kinds of update on one cluster, and prints the ratio of their rates.
func (c attributesCommand) Run(ctx context.Context) error {
	err := load.CheckClosedLoops(c.Rounds, c.Duration, c.Connections, c.Records, rig.DefaultLayout.Nodes)
	if err != nil {
		return err
	}

	own, err := rig.Start(ctx, cluster.OwnSettings{Bin: c.Bin, Dir: rig.TempDir(c.Dir, "tandem-attributes"), Direct: true})
	if err != nil {
		return err
	}
	defer own.End()

	kinds := updateKinds()
	for i := 0; i < len(kinds) && err == nil; i++ {
		err = load.Fill(ctx, target.Service{URL: own.URL},
			load.FillSettings{Seed: kinds[i].seed, Count: c.Records, BatchSize: 50, Change: kinds[i].change})
	}
	if err != nil {
		return err
	}

	var sent [len(kinds)]uint64 // continued over the rounds, because a write that changes nothing is cheaper
	results, err := rig.Rounds(c.Rounds, len(kinds), func(_, k int) (load.Throughput, error) {
		return load.ClosedLoop(ctx, own.Plan, c.Connections, c.Duration, func(b []byte, _ uint64) []byte {
			id := workload.MakeUser(kinds[k].seed, sent[k]%c.Records).ID
			body := `{"id":"` + id + `",` + kinds[k].fields(sent[k]/c.Records) + "}"
			sent[k]++
			return httpload.AppendWrite(b, http.MethodPut, body)
		})
	})
	if err != nil {
		return err
	}

	text, v := report.JudgeRatio("updates of one attribute against a 1 KiB name", minPatchRatio, results[0], results[1])
	fmt.Println(text)
	return check.Announce([]check.Verdict{v})
}
