package verdict

// The exit codes.
const (
	ExitPass   = 0
	ExitUsage  = 1
	ExitBudget = 2
	ExitWrong  = 3
	ExitLagged = 4
	ExitAssert = 5
)

// ExitHelp is what --help says of them.
const ExitHelp = "Exit codes: 0 pass; 1 usage, or it could not be run; 2 the budget was missed; 3 wrong answers, or some that could not be judged; " +
	"4 the generator could not keep its schedule, or its machine lacked what it needs; 5 an assertion does not hold."

// Verdict is the result of a run. As an error it carries the exit code.
type Verdict struct {
	Code    int      `json:"code"`
	Summary string   `json:"word"`
	Reasons []string `json:"reasons"`
}

// Error is the verdict in a word.
func (v Verdict) Error() string { return v.Summary }

// Summaries are the verdicts by their exit codes. The table never changes.
var Summaries = map[int]string{ExitPass: "PASS", ExitBudget: "FAIL: the budget was missed",
	ExitWrong:  "FAIL: wrong answers",
	ExitLagged: "NOT JUDGED: the generator could not keep its schedule",
	ExitAssert: "FAIL: an assertion does not hold"}
