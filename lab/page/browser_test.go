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

	"github.com/chromedp/cdproto/cdp"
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
	options := []chromedp.ExecAllocatorOption{chromedp.ExecPath(path), chromedp.UserDataDir(profile), chromedp.WSURLReadTimeout(time.Minute)}
	for _, flag := range []string{"headless", "disable-gpu", "disable-quic", "no-first-run", "disable-background-networking", "disable-component-update", "disable-sync"} {
		options = append(options, chromedp.Flag(flag, true))
	}
	if os.Geteuid() == 0 {
		options = append(options, chromedp.NoSandbox)
	}
	allocator, end := chromedp.NewExecAllocator(context.Background(), options...)
	var stop context.CancelFunc
	browser, stop = chromedp.NewContext(allocator)
	err = chromedp.Run(browser)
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
	chromedp.ListenTarget(ctx, func(event any) {
		p.mu.Lock()
		defer p.mu.Unlock()
		switch e := event.(type) {
		case *runtime.EventExceptionThrown:
			p.faults = append(p.faults, e.ExceptionDetails.Error())
		case *log.EventEntryAdded:
			if e.Entry.Source != log.SourceNetwork { // an agent that is away is no fault of the page
				p.faults = append(p.faults, e.Entry.Text)
			}
		}
	})
	t.Cleanup(func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		for _, f := range p.faults {
			t.Error("the page: ", f)
		}
	})
	p.do(emulation.SetEmulatedMedia().WithFeatures([]*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: scheme}}),
		emulation.SetFocusEmulationEnabled(true),
		device(width, height), chromedp.Navigate(url))
	return p
}

// window creates a window in a new profile. Chromium refuses chromedp's own targets, which have none.
func window(ctx context.Context, t *testing.T) target.ID {
	t.Helper()
	ctx = cdp.WithExecutor(ctx, chromedp.FromContext(browser).Browser)
	profile, err := target.CreateBrowserContext().WithDisposeOnDetach(true).Do(ctx)
	if err != nil {
		t.Fatal(err)
	}
	id, err := target.CreateTarget("about:blank").WithBrowserContextID(profile).WithNewWindow(true).Do(ctx)
	if err != nil {
		t.Fatal(err)
	}
	return id
}

// device emulates a phone or desktop screen.
func device(width, height int64) chromedp.Action {
	options := []chromedp.EmulateViewportOption{chromedp.EmulateScale(2)}
	if width < 600 {
		options = append(options, chromedp.EmulateMobile)
	}
	return chromedp.EmulateViewport(width, height, options...)
}

func (p *tab) do(actions ...chromedp.Action) {
	p.t.Helper()
	if err := chromedp.Run(p.ctx, actions...); err != nil {
		p.t.Fatal(err)
	}
}

// get evaluates JavaScript in a page.
func get[T any](p *tab, script string) T {
	p.t.Helper()
	var out T
	p.do(chromedp.Evaluate(script, &out))
	return out
}

// await waits until JavaScript is true.
func (p *tab) await(script string) {
	p.t.Helper()
	if _, err := polltest.Until(p.t.Context(), waitTimeout, polltest.Described(func() (bool, string) { return get[bool](p, "!!("+script+")"), script })); err != nil {
		p.t.Fatalf("%v\nthe page says:\n%s", err, get[string](p, "document.body.innerText"))
	}
}

// says waits for the given headline.
func (p *tab) says(title, text string) {
	p.t.Helper()
	p.await(fmt.Sprintf("document.querySelector('#title').textContent === %q && document.querySelector('#text').textContent.includes(%q)", title, text))
}

func (p *tab) text(selector string) string {
	p.t.Helper()
	return strings.TrimSpace(get[string](p, fmt.Sprintf("document.querySelector(%q).innerText", selector)))
}
