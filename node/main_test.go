package main

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// childVariable is set in the process of a single test.
const childVariable = "TANDEM_TEST_CHILD"

// TestMain runs each test in its own process. A node's loops end only with their process, and under the race detector
// the nodes of all earlier tests together would saturate two cores.
func TestMain(m *testing.M) {
	flag.Parse()
	value := func(name string) string { return flag.Lookup("test." + name).Value.String() }
	if os.Getenv(childVariable) != "" || value("run")+value("list")+value("bench")+value("fuzz") != "" ||
		value("fuzzworker") == "true" {
		os.Exit(m.Run())
	}

	listed, err := exec.Command(os.Args[0], "-test.list=^(Test|Fuzz)").Output()
	names := strings.Fields(string(listed))
	if err != nil || len(names) == 0 {
		fmt.Println("list the tests:", err)
		os.Exit(1)
	}

	slots, failures := make(chan struct{}, 2), make(chan bool)
	for _, name := range names {
		go func() {
			slots <- struct{}{}
			child := exec.Command(os.Args[0], append(slices.Clone(os.Args[1:]), "-test.run=^"+name+"$")...)
			child.Env = append(os.Environ(), childVariable+"=1")
			output, err := child.CombinedOutput()
			if err != nil || testing.Verbose() {
				fmt.Printf("%s", output)
			}
			<-slots
			failures <- err != nil
		}()
	}

	code := 0
	for range names {
		if <-failures {
			code = 1
		}
	}
	os.Exit(code)
}
