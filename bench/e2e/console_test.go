//go:build ignore

package e2e

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/log"
	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/chromedp"
)

// "make console-test" runs the tests in console_*. Their build constraint keeps chromedp out of go.mod.

// consoleShots is the directory for screenshots.
var consoleShots = flag.String("console.shots", "", "directory for the screenshots (default: discard them)")

// accessible is a script that checks the page. Every focusable element must have an accessible name, and all visible
// text must have the contrast that WCAG 2.2 requires (1.4.3: a ratio of 4.5, or 3 for large text).
const accessible = `(() => {
  const faults = [], channels = c => c.match(/[\d.]+/g).map(Number);
  const light = c => { const [r, g, b] = c.map(v => { v /= 255; return v <= 0.04045 ? v / 12.92 : ((v + 0.055) / 1.055) ** 2.4; });
    return 0.2126 * r + 0.7152 * g + 0.0722 * b; };
  const behind = e => { for (; e; e = e.parentElement) { const c = channels(getComputedStyle(e).backgroundColor);
    if (c.length < 4 || c[3] === 1) return c; } return [255, 255, 255]; };
  const reachable = document.querySelector('dialog:modal') ?? document; // nothing behind a dialog has a name
  for (const e of reachable.querySelectorAll('button, a, input, textarea, progress, [tabindex], [role]'))
    if (e.checkVisibility() && !e.ariaLabel?.trim() && // computing a name is slow
      !e.computedName && e.computedRole !== 'status' && e.computedRole !== 'alert')
      faults.push('no name: ' + e.outerHTML.slice(0, 100));
  for (const e of document.querySelectorAll('progress'))
    if (!e.labels[0]?.innerText.trim()) faults.push('no visible label: ' + e.outerHTML.slice(0, 100));
  for (const e of document.querySelectorAll('body *')) {
    const own = [...e.childNodes].some(n => n.nodeType === 3 && n.data.trim()), style = getComputedStyle(e);
    if (!own || !e.checkVisibility() || e.disabled || e.closest('title')) continue;
    const [a, b] = [light(channels(e.closest('svg') ? style.fill : style.color)), light(behind(e))].sort((x, y) => y - x);
    const size = parseFloat(style.fontSize), large = size >= 24 || size >= 18.66 && style.fontWeight >= 700;
    const contrast = (a + 0.05) / (b + 0.05);
    if (contrast < (large ? 3 : 4.5)) faults.push(contrast.toFixed(2) + ': ' + e.outerHTML.slice(0, 100));
  }
  return faults;
})()`

// browserHost is a name for 127.0.0.1 that the browser does not treat as secure.
const browserHost = "console.test"

// browser is a page in headless Chromium, with the errors from its script console.
type browser struct {
	t      *testing.T
	ctx    context.Context
	errors chan string
}

// openBrowser opens the page at address. The browser is closed when the test ends.
func openBrowser(t *testing.T, address string) browser {
	t.Helper()
	program, err := exec.LookPath("chromium")
	if err != nil {
		t.Fatal("Debian's package chromium is needed: ", err)
	}
	flags := append(slices.Clone(chromedp.DefaultExecAllocatorOptions[:]), chromedp.ExecPath(program), chromedp.NoSandbox,
		chromedp.WindowSize(1280, 1400), chromedp.Flag("enable-blink-features", "ComputedAccessibilityInfo"),
		chromedp.Flag("host-resolver-rules", "MAP "+browserHost+" 127.0.0.1"), chromedp.Flag("no-proxy-server", true),
		chromedp.StartTimeout(patience))
	process, end := chromedp.NewExecAllocator(t.Context(), flags...)
	t.Cleanup(end)
	// Discard chromedp's errors about events that it does not know.
	ctx, stop := chromedp.NewContext(process, chromedp.WithErrorf(func(string, ...any) {}))
	t.Cleanup(stop)
	b := browser{t, ctx, make(chan string, 1000)}
	err = chromedp.Listen(ctx, func(event any) {
		switch e := event.(type) {
		case *runtime.EventExceptionThrown:
			b.errors <- (&chromedp.ExceptionError{ExceptionDetails: e.ExceptionDetails}).Error()
		case *runtime.EventConsoleAPICalled:
			if e.Type == runtime.ConsoleAPICalledTypeError {
				b.errors <- fmt.Sprint(e.Args)
			}
		case *log.EventEntryAdded:
			if e.Entry.Level == log.EntryLevelError {
				b.errors <- e.Entry.Text + " " + e.Entry.URL
			}
		}
	})
	if err != nil {
		t.Fatal(err)
	}
	if err = chromedp.Do(ctx); err != nil { // starts the browser, which lives as long as this context
		t.Fatal(err)
	}
	b.run(chromedp.Navigate(address))
	return b
}

// run performs actions in the page.
func (b browser) run(actions ...chromedp.Action[chromedp.Void]) {
	b.t.Helper()
	b.get(chromedp.Steps(actions...))
}

// execute returns the action that runs a script, and ignores its result.
func execute(script string) chromedp.Action[chromedp.Void] {
	return chromedp.Evaluate[chromedp.Void](script)
}

// get performs an action in the page, and returns its result.
func (b browser) get[T any](action chromedp.Action[T]) T {
	b.t.Helper()
	late, cancel := context.WithTimeout(b.ctx, patience)
	defer cancel()
	result, err := chromedp.Run(late, action)
	if err != nil {
		b.t.Fatal(err)
	}
	return result
}

// becomes waits until an expression is true in the page.
func (b browser) becomes(expression string) {
	b.t.Helper()
	for end := time.Now().Add(patience); ; time.Sleep(20 * time.Millisecond) {
		if b.get(chromedp.Evaluate[bool](expression)) {
			return
		}
		if time.Now().After(end) {
			text := b.get(chromedp.Evaluate[string]("document.body.innerText"))
			b.t.Fatalf("it does not become so: %s; the page says\n%s", expression, text)
		}
	}
}

// shoot checks that the page is accessible, and saves a screenshot.
func (b browser) shoot(name string) {
	b.t.Helper()
	for _, fault := range b.get(chromedp.Evaluate[[]string](accessible)) {
		b.t.Errorf("%s: %s", name, fault)
	}
	b.keep(name, chromedp.FullScreenshot(100))
}

// keep saves a screenshot if -console.shots is set.
func (b browser) keep(name string, shot chromedp.Action[[]byte]) {
	b.t.Helper()
	if *consoleShots == "" {
		return
	}
	if err := os.WriteFile(filepath.Join(*consoleShots, name+".png"), b.get(shot), 0o644); err != nil {
		b.t.Error(err)
	}
}

// TestReportInBrowser opens the report of a run in which a node is killed and restarted.
func TestReportInBrowser(t *testing.T) {
	if err := buildAll(); err != nil {
		t.Fatal(err)
	}
	out := t.TempDir()
	run := exec.CommandContext(t.Context(), filepath.Join(binaries, "bench"), "run", "--cluster", "--rate", "300", "--duration",
		"12s", "--fault", "kill db-1 at 4s; start db-1 at 8s", "--out", out)
	if text, err := run.CombinedOutput(); err != nil { // the verdict does not matter here
		t.Logf("%v: %s", err, text)
	}
	b := openBrowser(t, "file://"+filepath.Join(out, "report.html"))
	b.becomes("document.querySelectorAll('svg').length === 3")
	b.run(chromedp.EmulateViewport(1100, 1500))
	b.keep("report", chromedp.CaptureScreenshot())
	for len(b.errors) > 0 {
		t.Errorf("the browser's console has an error: %s", <-b.errors)
	}
}

// lostTime measures how long this process was runnable but not scheduled. It sends the total when end is closed.
func lostTime(end <-chan struct{}, lost chan<- time.Duration) {
	const step = 5 * time.Millisecond
	for sum := time.Duration(0); ; {
		began := time.Now()
		select {
		case <-end:
			lost <- sum
			return
		case <-time.After(step):
			sum += time.Since(began) - step
		}
	}
}

// TestConsole uses the console as an operator would. It creates, finds, updates and deletes users. It kills a node,
// which the page must show within a second, then restarts it and watches the repair until it completes.
func TestConsole(t *testing.T) {
	plan := planTest(t, 3)
	// Slow repairs give the page time to show them.
	plan.Wraps = slices.Repeat([][]string{{"env", "TANDEM_REPAIR_MB=1"}}, 4)
	c := startPlan(t, plan)
	b := openBrowser(t, "http://"+plan.HTTP+"/")
	b.says("health", "Healthy")
	b.becomes("document.querySelectorAll('#ring .shard').length === 24")

	b.run(chromedp.Click("#new"), chromedp.SendKeys("#user [name=id]", "13AE742"),
		chromedp.SendKeys("#user [name=name]", "Ada <b>Lovelace</b>"), chromedp.SendKeys("#user [name=email]", "ada@example.org\r"))
	b.says("said", "13AE742 saved")
	b.says("list", "<b>Lovelace</b>")
	b.run(chromedp.Click("[aria-label='Change 13AE742']"), chromedp.WaitVisible("#edit"),
		chromedp.SetValue("#user [name=group]", "9007199254740993"), chromedp.Click("#user [type=submit]"))
	b.becomes("!document.getElementById('edit').open")
	if body := c.must(200, "GET", "/api/user/13AE742", "").body; !strings.Contains(body, `"group":9007199254740993`) {
		t.Errorf("the group was changed to something else: %s", body)
	}
	c.addAccounts(10) // for the screenshots
	load := startLoad(c, 1, 6)
	load.more(t, 60)
	b.run(chromedp.SendKeys("#filter", "13AE742\r"))
	b.lists("13AE742")
	b.run(chromedp.Click("[aria-label='Delete 13AE742']"), chromedp.Click("#confirm .danger"))
	b.says("said", "13AE742 deleted")
	c.must(404, "GET", "/api/user/13AE742", "")
	b.find(`attributes.plan!="free" AND attributes.verified=true`)
	b.press("[aria-label='Sort by created']")
	b.showsPage("1–5 of 5 users", "user-008")
	b.becomes("document.querySelectorAll('#operations tr:not(.idle)').length >= 3")

	// If a slow backup had left db-1 as the only replica of a shard, killing db-1 would stall that shard.
	c.settle()
	end, lost, killed := make(chan struct{}), make(chan time.Duration, 1), time.Now()
	go lostTime(end, lost)
	c.kill(1)
	b.becomes("document.querySelectorAll('#ring .dead, .state.dead').length === 2")
	took := time.Since(killed)
	close(end)
	if excused := <-lost; took > time.Second+excused {
		t.Errorf("a dead node is shown after %v; this machine was away for %v of that", took, excused)
	}
	t.Logf("a dead node is shown after %v", took)
	b.says("changes", "took")
	long := "Grace Hopper" + strings.Repeat(" ", 4000)
	for i := range 2500 {
		until := time.Now().Add(patience)
		for status := 0; status != 201 && status != 409; { // on a busy machine a create may fail and still be applied
			got, err := c.ask("POST", "/api/user/", fmt.Sprintf(`{"id":"long-%d","name":"%s","email":"g@example.org","group":1}`, i, long))
			if status = got.status; err != nil || time.Now().After(until) {
				t.Fatalf("user long-%d cannot be created: %v, %d %s", i, err, got.status, got.body)
			}
		}
	}
	b.says("worst", "1 problem: db-1 is dead")
	b.becomes("document.querySelectorAll('#findings > li').length === 1")
	b.becomes("document.querySelector('#findings ul').textContent.includes('start db-1 before then')")
	b.run(chromedp.Click("#theme"), chromedp.Click("#worst"))
	b.shoot("console-degraded")

	b.run(execute(`window.bars = []; setInterval(() => { const bar = document.querySelector('progress.repairing');
	  if (bar) bars.push(bar.value); }, 20); 0`))
	c.start(1)
	b.says("health", "Healthy")
	b.becomes("document.querySelector('progress.repairing') === null")
	bars := b.get(chromedp.Evaluate[[]float64]("bars"))
	if bars = slices.Compact(bars); len(bars) < 3 || slices.Max(bars) < 0.5 {
		t.Errorf("the bar of the repair went through %v", bars)
	}
	load.finish(t)
	b.run(chromedp.Click("#theme"))
	b.shoot("console-repaired")
	b.run(chromedp.EmulateViewport(390, 844))
	b.becomes("document.documentElement.scrollWidth <= 390")
	b.shoot("console-phone")
	b.press("#all")
	b.says("page", "1–50 of")
	b.run(chromedp.EmulateViewport(1280, 1100), chromedp.Click("#docs"), chromedp.WaitVisible(".opblock"))
	b.keep("docs", chromedp.CaptureScreenshot())
	for len(b.errors) > 0 {
		t.Errorf("the browser's console has an error: %s", <-b.errors)
	}
}
