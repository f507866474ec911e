package workload

// share is the percentage of a mix that one kind of operation makes up.
type share struct {
	kind    string
	percent uint64
}

// Mix is a weighted set of operations with a default distribution for choosing the users that they access.
type Mix struct {
	Description string
	Keys        string
	Shares      []share
}

// Mixes are the available mixes by name: general CRUD traffic and the YCSB core workloads. The map is read-only.
var Mixes = map[string]Mix{
	"crud": {"all operations", "uniform", []share{
		{OpGet, 55}, {OpUpdate, 20}, {OpCreate, 10}, {OpDelete, 8}, {OpCount, 3}, {OpList, 4},
	}},
	"a": {"YCSB A, half updates", "zipfian", []share{{OpGet, 50}, {OpUpdate, 50}}},
	"b": {"YCSB B, mostly reads", "zipfian", []share{{OpGet, 95}, {OpUpdate, 5}}},
	"c": {"YCSB C, reads only", "zipfian", []share{{OpGet, 100}}},
	"d": {"YCSB D, reads of recent users", "latest", []share{{OpGet, 95}, {OpCreate, 5}}},
	"e": {"YCSB E, short pages", "zipfian", []share{{OpList, 95}, {OpCreate, 5}}},
	"f": {"YCSB F, read-modify-write", "zipfian", []share{{OpGet, 50}, {OpModify, 50}}},
}

// chooseKind maps a number from 0 to 99 to a kind of operation, in proportion to the shares of the mix.
func chooseKind(m Mix, roll uint64) string {
	kind := OpGet
	for _, s := range m.Shares {
		kind = s.kind
		if roll < s.percent {
			break
		}
		roll -= s.percent
	}
	return kind
}
