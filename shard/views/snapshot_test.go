package views

import (
	"errors"
	"math/rand/v2"
	"reflect"
	"runtime"
	"slices"
	"testing"

	"tandem/internal/slow"
	"tandem/shard"
)

// decoded returns what readState makes of a state's encoding.
func decoded(t *testing.T, state State) State {
	t.Helper()
	got, err := readState(packNumbers(stateNumbers(state)), shard.Layout{Nodes: 3, Shards: len(state.Views)})
	if err != nil {
		t.Fatal(err)
	}

	return got
}

func TestServiceRecordsRoundTrip(t *testing.T) {
	state := someState()
	wantState(t, "decoded state", decoded(t, state), state)

	t.Run("corrupt bytes cause no panic", func(*testing.T) {
		whole := packNumbers(stateNumbers(state))
		chance := rand.New(rand.NewPCG(1, 1))
		for range slow.Size(20_000, 500) {
			data := slices.Clone(whole[:1+chance.IntN(len(whole))])
			data[chance.IntN(len(data))] = byte(chance.Uint32())

			_, _ = readState(data, threeBySix)
			_, _ = nextState(EntryRules, state, data)
		}
	})
}

// Each combination of features is decoded as it was encoded, and is rejected if its end is missing.
func TestEveryKindOfStateIsEncoded(t *testing.T) {
	droppedIndexes := someState()
	droppedIndexes.IndexRevision = 2

	for name, state := range map[string]State{
		"witness":                           withWitness(someState()),
		"witness, resized":                  withWitness(resizedState()),
		"indexes":                           withIndexes(someState()),
		"indexes, resized":                  withIndexes(resizedState()),
		"indexes, all dropped":              droppedIndexes,
		"indexes, witness":                  withIndexes(withWitness(someState())),
		"indexes, witness, resized":         withIndexes(withWitness(resizedState())),
		"fields":                            withFields(someState()),
		"fields, indexes, witness, resized": withFields(withIndexes(withWitness(resizedState()))),
		"constraints":                       withConstraints(someState()),
		"constraints, witness, resized":     withConstraints(withWitness(resizedState())),
		"constraints, indexes, resized":     withConstraints(withIndexes(resizedState())),
	} {
		t.Run(name, func(t *testing.T) {
			wantState(t, "decoded state", decoded(t, state), state)

			numbers := stateNumbers(state)
			layout := shard.Layout{Nodes: 3, Shards: len(state.Views)}
			for end := range numbers {
				if _, err := readState(packNumbers(numbers[:end]), layout); !errors.Is(err, ErrState) {
					t.Errorf("the first %d of %d numbers: got %v, want ErrState", end, len(numbers), err)
				}
			}
		})
	}
}

func TestResizedStateRoundTrip(t *testing.T) {
	cancelled := resizedState()
	cancelled.Topology.Operation.Cancelled = true
	idle := resizedState()
	idle.Topology.Operation = shard.Operation{}
	idle.Topology.Zones = shard.Zones{"a", "", "b"}

	for name, state := range map[string]State{"moving": resizedState(), "cancelled": cancelled, "idle": idle} {
		t.Run(name, func(t *testing.T) {
			if got := decoded(t, state); !reflect.DeepEqual(got, state) {
				t.Errorf("got %+v, want %+v", got, state)
			}
		})
	}
}

func TestStateOfAnotherLayoutIsRejected(t *testing.T) {
	_, err := readState(packNumbers(stateNumbers(someState())), shard.Layout{Nodes: 5, Shards: 6})

	if !errors.Is(err, ErrState) {
		t.Errorf("got %v, want ErrState", err)
	}
	if errors.Is(err, ErrVersion) {
		t.Errorf("got %v, want an error that does not blame the version", err)
	}
}

func TestStateWithFewerSlotsThanNodesIsRejected(t *testing.T) {
	state := resizedState()
	state.Topology.Slots = state.Topology.Slots[:len(state.Members)-1]

	if _, err := readState(packNumbers(stateNumbers(state)), threeByThree); !errors.Is(err, ErrState) {
		t.Errorf("got %v, want ErrState", err)
	}
}

func TestStateOfALaterReleaseIsRejected(t *testing.T) {
	laterFormat := stateNumbers(someState())
	laterFormat[0] = fieldsFormat + 1
	unknownIndex := withIndexes(someState())
	unknownIndex.Indexes = bothIndexes + 1

	for name, numbers := range map[string][]uint64{
		"a later format":   laterFormat,
		"an unknown index": stateNumbers(unknownIndex),
	} {
		if _, err := readState(packNumbers(numbers), threeBySix); !errors.Is(err, ErrVersion) {
			t.Errorf("%s: got %v, want ErrVersion", name, err)
		}
	}
}

func TestFalseLengthIsNotAllocated(t *testing.T) {
	const limit = 16 << 20                 // bytes
	data := []byte("\xdd\x01\x00\x00\x00") // announces 128 MiB of numbers

	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	_, stateErr := readState(data, shard.Layout{})
	_, entryErr := nextState(nil, State{}, data)
	runtime.ReadMemStats(&after)

	if !errors.Is(stateErr, ErrState) {
		t.Errorf("as a state: got %v, want ErrState", stateErr)
	}
	if !errors.Is(entryErr, ErrVersion) {
		t.Errorf("as an entry: got %v, want ErrVersion", entryErr)
	}
	if allocated := after.TotalAlloc - before.TotalAlloc; allocated > limit {
		t.Errorf("allocated %d bytes, want at most %d", allocated, limit)
	}
}
