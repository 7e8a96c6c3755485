// Package page_test opens the agents' page in a real browser, on statuses that were recorded.
// Start with page_test.go.
package page_test

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/cdproto/log"
	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/cdproto/target"
	"github.com/chromedp/chromedp"

	"ha/internal/polltest"
)

// waitTimeout limits each wait, and testTimeout a whole test.
const (
	waitTimeout = 30 * time.Second
	testTimeout = 3 * time.Minute
)

// browser is one process for all tests; each gets a profile of its own in it.
var browser context.Context

func TestMain(m *testing.M) {
	path, err := exec.LookPath("chromium")
	if err != nil {
		os.Exit(m.Run()) // open skips
	}
	profile, err := os.MkdirTemp("", "ha-page-")
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	options := []chromedp.ExecAllocatorOption{chromedp.ExecPath(path), chromedp.UserDataDir(profile), chromedp.StartTimeout(time.Minute)}
	for _, flag := range []string{"headless", "disable-gpu", "disable-quic", "no-first-run", "disable-background-networking", "disable-component-update", "disable-sync"} {
		options = append(options, chromedp.Flag(flag, true))
	}
	if os.Geteuid() == 0 {
		options = append(options, chromedp.NoSandbox)
	}
	allocator, end := chromedp.NewExecAllocator(context.Background(), options...)
	var stop context.CancelFunc
	browser, stop = chromedp.NewContext(allocator)
	err = chromedp.Do(browser)
	code := 1
	if err == nil {
		code = m.Run()
	} else {
		fmt.Fprintln(os.Stderr, "start chromium:", err)
	}
	_ = chromedp.Cancel(browser)
	stop()
	end()
	_ = os.RemoveAll(profile)
	os.Exit(code)
}

// tab is one page in the browser.
type tab struct {
	t   *testing.T
	ctx context.Context

	mu     sync.Mutex
	faults []string // errors in the page's own code
}

// open opens a page at the given size. Errors in its code fail the test.
func open(t *testing.T, url string, width, height int64, scheme string) *tab {
	t.Helper()
	if browser == nil {
		t.Skip("NOT TESTED: the page in a browser; apt-get install chromium")
	}
	ctx, end := context.WithTimeout(browser, testTimeout)
	t.Cleanup(end)
	ctx, stop := chromedp.NewContext(ctx, chromedp.WithTargetID(window(ctx, t)))
	t.Cleanup(stop)
	p := &tab{t: t, ctx: ctx}
	err := chromedp.Listen(ctx, func(event any) {
		p.mu.Lock()
		defer p.mu.Unlock()
		switch e := event.(type) {
		case *runtime.EventExceptionThrown:
			thrown := &chromedp.ExceptionError{ExceptionDetails: e.ExceptionDetails}
			p.faults = append(p.faults, thrown.Error())
		case *log.EventEntryAdded:
			if e.Entry.Source != log.EntrySourceNetwork { // an agent that is away is no fault of the page
				p.faults = append(p.faults, e.Entry.Text)
			}
		}
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		for _, f := range p.faults {
			t.Error("the page: ", f)
		}
	})
	media := emulation.SetEmulatedMediaParams{Features: []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: scheme}}}
	if _, err := chromedp.Call(ctx, emulation.SetEmulatedMedia, media); err != nil {
		t.Fatal(err)
	}
	focus := emulation.SetFocusEmulationEnabledParams{Enabled: true}
	if _, err := chromedp.Call(ctx, emulation.SetFocusEmulationEnabled, focus); err != nil {
		t.Fatal(err)
	}
	p.do(device(width, height), chromedp.Navigate(url))
	return p
}

// window creates a window in a new profile. Chromium refuses chromedp's own targets, which have none.
func window(ctx context.Context, t *testing.T) target.ID {
	t.Helper()
	profile, err := chromedp.CallBrowser(ctx, target.CreateBrowserContext, target.CreateBrowserContextParams{DisposeOnDetach: new(true)})
	if err != nil {
		t.Fatal(err)
	}
	blank := target.CreateTargetParams{URL: "about:blank", BrowserContextID: profile.BrowserContextID, NewWindow: new(true)}
	created, err := chromedp.CallBrowser(ctx, target.CreateTarget, blank)
	if err != nil {
		t.Fatal(err)
	}
	return created.TargetID
}

// device emulates a phone or desktop screen.
func device(width, height int64) chromedp.Action[chromedp.Void] {
	options := []chromedp.EmulateViewportOption{chromedp.EmulateScale(2)}
	if width < 600 {
		options = append(options, chromedp.EmulateMobile)
	}
	return chromedp.EmulateViewport(width, height, options...)
}

func (p *tab) do(actions ...chromedp.Action[chromedp.Void]) {
	p.t.Helper()
	if err := chromedp.Do(p.ctx, actions...); err != nil {
		p.t.Fatal(err)
	}
}

// run returns the result of an action.
func (p *tab) run[T any](action chromedp.Action[T]) T {
	p.t.Helper()
	result, err := chromedp.Run(p.ctx, action)
	if err != nil {
		p.t.Fatal(err)
	}
	return result
}

// get evaluates JavaScript in the page.
func (p *tab) get[T any](script string) T {
	p.t.Helper()
	return p.run(chromedp.Evaluate[T](script))
}

// await waits until JavaScript is true.
func (p *tab) await(script string) {
	p.t.Helper()
	if _, err := polltest.Until(p.t.Context(), waitTimeout, polltest.Described(func() (bool, string) { return p.get[bool]("!!(" + script + ")"), script })); err != nil {
		p.t.Fatalf("%v\nthe page says:\n%s", err, p.get[string]("document.body.innerText"))
	}
}

// says waits for the given headline.
func (p *tab) says(title, text string) {
	p.t.Helper()
	p.await(fmt.Sprintf("document.querySelector('#title').textContent === %q && document.querySelector('#text').textContent.includes(%q)", title, text))
}

func (p *tab) text(selector string) string {
	p.t.Helper()
	return strings.TrimSpace(p.get[string](fmt.Sprintf("document.querySelector(%q).innerText", selector)))
}
