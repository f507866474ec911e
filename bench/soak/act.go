package soak

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"tandem/bench/cluster"
	"tandem/cli/dev"
	"tandem/internal/proc"
	"tandem/wire/textapi"
)

// The kinds of step that only a drill executes. All but stepType need a stopped node.
const (
	stepErase   = "erase"   // gives the node an empty disk, whatever that loses
	stepScrap   = "scrap"   // loses the node's machine for good
	stepCorrupt = "corrupt" // damages most of the node's table files
	stepUnmount = "unmount" // takes the node's volume away, which leaves an empty directory
	stepRemount = "remount" // puts the volume back over that directory
	stepSkew    = "skew"    // starts the node with a wrong wall clock, until its next start
	stepType    = "type"    // runs step.command, in which DIR is the node's directory and FILE a new file
)

// newNode stands in a command for a node that is started to join the cluster.
const newNode = "NEW=HOST:PORT"

// errRefused marks a command that failed, which an operator takes as an answer.
var errRefused = errors.New("refused")

func typed(command, node string, then time.Duration) step {
	return step{Step: cluster.Step{Kind: stepType, Node: node}, then: then, command: command}
}

// machine is what a drill knows about a process and its disk.
type machine struct {
	address                                         string
	stopped, paused, full, gone, corrupt, unmounted bool
}

// actions execute the steps of a drill, by kind.
var actions = map[string]func(*drill, step) error{
	cluster.FaultKill: control, cluster.FaultLaunch: control, cluster.FaultPause: control,
	cluster.FaultResume: control, cluster.FaultCut: control, cluster.FaultHeal: control, stepLeave: control,
	stepFree: control, stepSkew: control, stepErase: ruin, stepScrap: ruin, stepCorrupt: ruin, stepType: runCommand,
	cluster.FaultCopy: copyVolume, cluster.FaultPutBack: copyVolume, stepUnmount: moveVolume, stepRemount: moveVolume,
	untilInSync: awaitInSync, untilStale: awaitStale, untilMoving: awaitMoving, untilHealed: awaitHealed,
	untilShared: awaitShared,
}

// control performs a step that a soak has too, unless an overlapping fault has made it pointless.
func control(d *drill, next step) (err error) {
	if next.Kind == stepSkew {
		next.Kind = cluster.FaultLaunch
		next.Bin, err = skewedBin(d, next)
		if err != nil {
			return err
		}
	}

	before := d.machines[next.Node]
	m := before
	switch next.Kind {
	case cluster.FaultKill:
		m.stopped, m.paused = true, false
	case cluster.FaultLaunch:
		m.stopped = m.gone
		next.Bin = cmp.Or(next.Bin, d.site.Plan.Bin)
	case cluster.FaultPause, cluster.FaultResume:
		m.paused = next.Kind == cluster.FaultPause && !m.stopped
	case stepLeave, stepFree:
		m.full = next.Kind == stepLeave
	}
	if m != before {
		d.machines[next.Node] = m
	} else if next.Kind != cluster.FaultCut && next.Kind != cluster.FaultHeal {
		return nil
	}

	_, err = perform(d.scene, roster{}, []step{{Step: next.Step}})
	return err
}

func skewedBin(d *drill, next step) (string, error) {
	by := []time.Duration{13 * time.Hour, 25 * time.Hour, -25 * time.Hour}[next.Chance%3]
	if d.story.tls { // a node does not start before its certificate is valid
		by = by.Abs()
	}
	d.diary.Printf("  set the clock of %s off by %v", next.Node, by)

	return cluster.SkewedBin(d.site.Plan, by)
}

// ruin destroys a node's data, and strikes its copies from the ledger.
func ruin(d *drill, next step) error {
	d.diary.Printf("  %s", next.Text())
	m := d.machines[next.Node]
	m.gone, m.corrupt = next.Kind == stepScrap, next.Kind == stepCorrupt
	d.machines[next.Node] = m
	delete(d.ledger.copies, next.Node)
	if !m.corrupt {
		return cluster.DeleteData(d.site.Plan, next.Node)
	}

	// A node notices a damaged footer when it starts, and a damaged block only when it reads it.
	random := rand.New(rand.NewPCG(next.Chance, 0))
	footers := oneOf(random, false, true)
	dir := dev.DataDir(d.site.Plan, next.Node)
	for _, file := range cluster.FilesIn(dir) {
		if cluster.FileKind(file.Name) != cluster.FileTable || file.Size < 4*nameBytes || random.IntN(4) == 0 {
			continue
		}
		at := file.Size / 2
		if footers {
			at = file.Size - 1
		}
		if err := cluster.PutByte(filepath.Join(dir, file.Name), at, 0); err != nil {
			return err
		}
	}
	return nil
}

// copyVolume takes a snapshot of a node's volume, or restores it.
func copyVolume(d *drill, next step) error {
	d.diary.Printf("  %s", next.Text())
	if next.Kind == cluster.FaultPutBack {
		d.ledger.copies[next.Node] = d.ledger.snapshot
	} else {
		d.ledger.snapshot = d.ledger.copies[next.Node]
	}
	return cluster.DoDiskStep(d.site, next.Step).Err
}

// moveVolume unmounts or remounts a node's volume. Its copies stay in the ledger.
func moveVolume(d *drill, next step) error {
	d.diary.Printf("  %s", next.Text())
	m := d.machines[next.Node]
	m.unmounted = next.Kind == stepUnmount
	d.machines[next.Node] = m

	dir := dev.DataDir(d.site.Plan, next.Node)
	volume := dir + ".volume"
	if m.unmounted {
		return os.Rename(dir, volume)
	}
	return errors.Join(os.RemoveAll(dir), os.Rename(volume, dir))
}

// runCommand fills in a command's placeholders and runs it. What a dry run announces goes into the ledger.
func runCommand(d *drill, next step) error {
	plan := d.site.Plan
	joins := strings.Contains(next.command, newNode)
	if joins && d.spare == "" {
		var seeds []textapi.Node
		for i, name := range plan.Names {
			seeds = append(seeds, textapi.Node{Name: name, Address: plan.Addrs[i]})
		}
		name, address, err := cluster.StartJoining(d.site, "", seeds)
		if err != nil {
			return err
		}
		d.spare, d.machines[name] = name, machine{address: address}
	}

	file := fmt.Sprintf("export-%d.ndjson", len(d.exports))
	line := strings.NewReplacer(" DIR", " "+next.Node, " FILE", " "+file,
		newNode, d.spare+"="+d.machines[d.spare].address).Replace(next.command)
	words := strings.Fields(line)
	ctx, cancel := context.WithTimeout(d.ctx, d.SyncTimeout)
	defer cancel()
	program := proc.Binary(plan.Bin, strings.TrimPrefix(words[0], "tandem-"))
	command := exec.CommandContext(ctx, program, words[1:]...)
	command.Dir = plan.Dir
	command.Env = append(os.Environ(), "TANDEM_GATEWAY=http://"+plan.HTTP)

	out, err := command.CombinedOutput()
	text := strings.TrimSpace(string(out))
	d.diary.Printf("  $ %s\n\t%s", line, strings.ReplaceAll(text, "\n", "\n\t"))
	switch {
	case command.ProcessState == nil:
		return err
	case strings.Contains(text, "\ngoroutine "):
		return fmt.Errorf("%s crashed", line)
	case err != nil:
		d.refusal = text
		return errRefused
	case joins:
		d.spare = ""
	case slices.Contains(words, file):
		d.exports = append(d.exports, file)
	case slices.Contains(words, "--dry-run"):
		announce(&d.ledger, text)
	}
	return nil
}
