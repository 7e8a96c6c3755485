package page_test

import (
	"flag"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"ha/api"
	"ha/raftfsm"
)

var shots = flag.String("shots", "", "directory for pictures of the page")

// situation is a cluster state that an operator may find.
type situation struct {
	name        string
	status      api.Status
	events      []raftfsm.Event
	tone        string
	title, text string
}

func situations(t *testing.T) []situation {
	old, now := history(26*time.Hour), history(8*time.Minute)
	waits := recorded(t, "ok")
	waits.Health = api.HealthDegraded
	waits.Issues = []api.Issue{{Code: "HA-WRITES-WAIT", Severity: api.Critical, Node: "n1", Text: "3 commits wait on n1 for acknowledgements, the oldest for 4.0 s", Next: "bring the replicas back: see their issues"}}
	well := recorded(t, "vip")
	well.VIPs[1].Holder, well.VIPs[1].Interface = "n2", "eth0"
	blocked := recorded(t, "no_primary")
	blocked.Issues[0].Next = "bring back n1"
	blocked.Issues = append(blocked.Issues, api.Issue{Code: "HA-FAILOVER-BLOCKED", Severity: api.Critical, Text: "no replica can take over from n1: n2 cannot apply", Next: "bring back n1"})
	return []situation{
		{"well", judged(well), old, "ok", "Clients can write", "Nothing is wrong."},
		{"failing-over", recorded(t, "no_primary"), failing(old, 3*time.Second), "bad", "Clients cannot write", "mysqld of n1 is gone. A new primary is being chosen."},
		{"degraded", recorded(t, "degraded"), now, "warn", "Clients can write, but n3 is down", "If the host of n1 is lost, no node takes over: 1 of 3 voting agents would be left"},
		{"copying", recorded(t, "rebuild"), now, "warn", "Clients can write, but n3 is being copied", "If the host of n1 is lost, n2 takes over within 1.5 s."},
		{"after-a-failover", recorded(t, "ok"), now, "ok", "Clients can write", "n1 became the primary "},
		{"no-quorum", recorded(t, "no_quorum"), old, "bad", "Unclear whether clients can write", "1 of 3 voting agents answer and 2 are needed. If n1 or n3 runs, open this page there."},
		{"behind", recorded(t, "behind"), old, "warn", "Clients can write, but no replica could take over soon", "If the host of n1 is lost, n2 takes over within 5 min."},
		{"blocked", judged(blocked), failing(old, time.Minute), "bad", "Clients cannot write", "No server can take over by itself. To do: bring back n1."},
		{"backups", stoppedBackups(t), old, "warn", "Clients can write, but the backups need attention", "No node archives the binary logs. If the host of n1 is lost, n2"},
		{"writes-wait", judged(waits), old, "bad", "Writes are blocked", "3 commits wait on n1 for acknowledgements"},
	}
}

// The headline states whether clients can write. In each situation, nothing is clipped on a small
// phone and all text has enough contrast.
func TestSituations(t *testing.T) {
	for _, s := range situations(t) {
		t.Run(s.name, func(t *testing.T) {
			a := serve(t, s.status, s.events)
			for _, scheme := range []string{"light", "dark"} {
				p := open(t, a.url(), 360, 780, scheme)
				p.says(s.title, s.text)
				if tone := p.get[string]("document.querySelector('#headline').dataset.tone"); tone != s.tone {
					t.Errorf("tone %q, want %q", tone, s.tone)
				}
				if wide := p.get[int]("document.documentElement.scrollWidth"); wide > 360 {
					t.Errorf("it is %d px wide", wide)
				}
				for _, faint := range p.get[[]string](contrasts) {
					t.Errorf("%s: %s", scheme, faint)
				}
				if *shots != "" {
					p.picture(s.name+"-"+scheme+"-phone", 390, 844)
					p.picture(s.name+"-"+scheme, 1280, 800)
				}
			}
		})
	}
}

func (p *tab) picture(name string, width, height int64) {
	p.t.Helper()
	p.do(device(width, height))
	png := p.run(chromedp.CaptureScreenshot())
	if err := os.WriteFile(filepath.Join(*shots, name+".png"), png, 0o644); err != nil {
		p.t.Fatal(err)
	}
}

// contrasts returns the visible texts with too little contrast (WCAG: 4.5:1).
const contrasts = `(() => {
	const rgb = c => c.match(/[\d.]+/g).map(Number);
	const light = c => { const [r, g, b] = rgb(c).map(v => v / 255).map(v => v <= 0.04045 ? v / 12.92 : ((v + 0.055) / 1.055) ** 2.4); return 0.2126 * r + 0.7152 * g + 0.0722 * b; };
	const behind = e => { for (; e; e = e.parentElement) { const c = getComputedStyle(e).backgroundColor, [, , , a = 1] = rgb(c); if (a === 1) return c; } return "rgb(255, 255, 255)"; };
	const out = [], texts = document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT);
	while (texts.nextNode()) {
		const e = texts.currentNode.parentElement;
		if (!texts.currentNode.data.trim() || !e.checkVisibility() || e.closest(".unseen")) continue;
		const [a, b] = [light(getComputedStyle(e).color), light(behind(e))].sort((x, y) => y - x), ratio = (a + 0.05) / (b + 0.05);
		if (ratio < 4.5) out.push(ratio.toFixed(1) + ":1 " + texts.currentNode.data.trim());
	}
	return out;
})()`

// Tab goes through all that can be opened, from top to bottom, and Enter opens it.
func TestKeyboard(t *testing.T) {
	events := history(time.Hour)
	for i := range uint64(6) { // more changes than fit
		events = append(events, raftfsm.Event{Index: 100 + i, At: time.Now().UnixMilli(), Epoch: 4 + i, Kind: raftfsm.CmdSettle, Text: fmt.Sprintf("n%d is the primary of epoch %d", 1+i%2, 4+i)})
	}
	p := open(t, serve(t, recorded(t, "degraded"), events).url(), 390, 844, "light")
	p.says("Clients can write, but n3 is down", "")
	var order []string
	for range 5 {
		p.do(chromedp.KeyEvent(kb.Tab))
		order = append(order, p.get[string]("(document.activeElement.querySelector('b') || document.activeElement).textContent"))
		if !p.get[bool]("getComputedStyle(document.activeElement).outlineStyle !== 'none'") {
			t.Errorf("nothing shows that %s has the focus", order[len(order)-1])
		}
	}
	if want := []string{"n1", "n2", "n3", "4 earlier", "All events"}; !slices.Equal(order, want) {
		t.Errorf("%q, want %q", order, want)
	}
	p.do(chromedp.KeyEvent(kb.Enter))
	p.await("document.activeElement.parentElement.innerText.includes('Cluster e77b1ad2890d34a2 founded')")
}

// Changes are shown and announced without losing the user's focus or selection.
func TestLive(t *testing.T) {
	a := serve(t, recorded(t, "degraded"), history(26*time.Hour))
	p := open(t, a.url(), 390, 844, "light")
	p.says("Clients can write, but n3 is down", "")
	p.do(chromedp.KeyEvent(kb.Tab+kb.Tab), chromedp.KeyEvent(kb.Enter)) // the details of n2
	p.do(chromedp.Evaluate[chromedp.Void](`window.place = document.activeElement; window.advice = document.querySelector("#issues .next");
		getSelection().selectAllChildren(advice); getSelection().toString()`))
	chosen := p.get[string]("getSelection().toString()")
	if chosen == "" {
		t.Fatal("nothing is selected")
	}

	st := recorded(t, "degraded")
	st.Issues[0].Text = strings.Replace(st.Issues[0].Text, "1m4s", "1m5s", 1)
	stray := api.Issue{Code: "HA-STRAY-ACKER", Severity: api.Warning, Node: "n1", Text: "an unknown replica acknowledges"}
	st.Issues = append([]api.Issue{{Code: "HA-NO-SUCCESSOR", Severity: api.Warning, Text: "no replica could take over"}, stray, stray}, st.Issues...)
	st.Primary, st.Epoch = "n2", 4 // the servers change their places
	st.Nodes[0].Role, st.Nodes[1].Role = "replica", "primary"
	st.Nodes[1].ReadOnly = false
	a.status.Store(&st)
	p.await("document.querySelector('#servers li').innerText.includes('n2')")
	p.await("document.querySelector('#issues').innerText.includes('1m5s')")
	const answers = "performance.getEntriesByType('resource').filter(e => e.name.includes('/v1/status')).length"
	p.await(fmt.Sprintf("%s > %d", answers, p.get[int](answers)+1)) // it has been drawn again
	if n := p.get[int]("document.querySelectorAll('#issues li').length"); n != 4 {
		t.Errorf("%d issues are shown, and 4 are there", n)
	}
	if !p.get[bool]("place.isConnected && document.activeElement === place && place.parentElement.open") {
		t.Error("the focus is lost")
	}
	if now := p.get[string]("getSelection().toString()"); now != chosen {
		t.Errorf("%q was selected, and now %q", chosen, now)
	}
	if said := p.text("#said"); !strings.Contains(said, "No replica could take over") {
		t.Errorf("a screen reader announces %q", said)
	}
	if live := p.get[string]("document.querySelector('#said').getAttribute('role')"); live != "status" {
		t.Errorf("role %q", live)
	}
}

// When the agent disappears, the page no longer claims to be current.
func TestAgentGone(t *testing.T) {
	a := serve(t, recorded(t, "ok"), history(26*time.Hour))
	p := open(t, a.url(), 390, 844, "light")
	p.says("Clients can write", "Nothing is wrong")
	a.stop()
	p.says("No answer from n2", "Open this page on n1 or n3")
	if age := p.text("#age"); !strings.HasPrefix(age, "What follows is as of ") {
		t.Errorf("age %q", age)
	}
	if *shots != "" {
		p.picture("gone-phone", 390, 844)
	}
	st := recorded(t, "degraded")
	a.status.Store(&st)
	a.start()
	p.says("Clients can write, but n3 is down", "")
	if age := p.text("#age"); !strings.HasPrefix(age, "Live from n2") {
		t.Errorf("age %q", age)
	}
}

// A background tab polls less often and does not mistake that for an unresponsive agent.
func TestHidden(t *testing.T) {
	p := open(t, serve(t, recorded(t, "ok"), history(26*time.Hour)).url(), 390, 844, "light")
	p.says("Clients can write", "Nothing is wrong")
	p.do(chromedp.Evaluate[chromedp.Void](`Object.defineProperty(document, "hidden", { value: true });
		window.titles = []; window.since = Date.now();
		new MutationObserver(() => titles.push(document.title)).observe(document.head, { childList: true, subtree: true, characterData: true })`))
	p.await("Date.now() - since > 13000") // it asks each 10 s
	if titles := slices.Compact(p.get[[]string]("titles")); !slices.Equal(titles, []string{"✓ Clients can write"}) {
		t.Errorf("its title became %q", titles)
	}
}

// However slow the agent is, each path has at most one request in flight.
func TestSlowAgent(t *testing.T) {
	a := serve(t, recorded(t, "ok"), history(26*time.Hour))
	a.stop()
	var slow atomic.Bool
	var open1, most, asked atomic.Int32
	a.wrap = func(next http.Handler) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/v1/status" && slow.Load() {
				asked.Add(1)
				most.Store(max(most.Load(), open1.Add(1)))
				defer open1.Add(-1)
				select {
				case <-r.Context().Done():
				case <-time.After(6 * time.Second):
				}
			}
			next.ServeHTTP(w, r)
		})
	}
	a.start()
	p := open(t, a.url(), 390, 844, "light")
	p.says("Clients can write", "Nothing is wrong")
	slow.Store(true)
	p.await("document.querySelector('#headline').dataset.tone === 'lost'")
	p.says("Clients can write", "Nothing is wrong")
	if asked.Load() == 0 || most.Load() != 1 {
		t.Errorf("%d questions, %d at a time", asked.Load(), most.Load())
	}
}

// Host names are rendered as text, never as HTML.
func TestHostileNames(t *testing.T) {
	const name = `<img src=x onerror="window.hurt=1">`
	st, events := recorded(t, "vip"), history(time.Hour)
	st.Cluster, st.Primary, st.Coordinator, st.Source, st.Doing = name, name, name, name, name
	st.Health = api.HealthDegraded
	st.Issues = []api.Issue{{Code: name, Severity: api.Severity(name), Node: name, Text: name + ": " + name, Next: "run `" + name + "` or <script>window.hurt=2</script>"}}
	st.Nodes[0].Name, st.Nodes[0].MySQL, st.Nodes[0].Version, st.Nodes[0].Role = name, name, name, "primary"
	st.Nodes[1].Name, st.Nodes[1].Doing, st.Nodes[1].TakeoverNot, st.Nodes[1].Maintenance = name+"2", "is being copied to "+name, name, name
	st.Nodes[1].DonorOf = name
	st.VIPs[0].Address, st.VIPs[0].Holder, st.VIPs[0].Interface = name, name, name
	events = append(events, raftfsm.Event{Index: 99, Epoch: 4, At: time.Now().UnixMilli(), Kind: raftfsm.CmdSettle, Text: name + " is the primary of epoch 4"})
	p := open(t, serve(t, judged(st), events).url(), 360, 780, "light")
	p.says("Clients can write, but "+name+" is being copied", name)
	p.await("document.querySelector('#latest').innerText.includes('<img')")
	if n := p.get[int]("document.querySelectorAll('img, main script, [onerror]').length"); n != 0 {
		t.Errorf("%d elements were made of names", n)
	}
	if p.get[bool]("'hurt' in window") {
		t.Error("a name was run")
	}
	if wide := p.get[int]("document.documentElement.scrollWidth"); wide > 360 {
		t.Errorf("it is %d px wide", wide)
	}
}

// Planned work is shown as progress, and stored texts in their clearer wording.
func TestProgress(t *testing.T) {
	st := recorded(t, "ok")
	st.Issues = []api.Issue{{Code: "HA-STOPPED", Severity: api.Warning, Node: "n2", Text: "n2: mysqld was stopped"}}
	st.Progress = []api.Progress{{Node: "n2", Text: "n2 was restarted as requested", Codes: []string{"HA-STOPPED"}}}
	events := append(history(time.Hour),
		raftfsm.Event{Index: 100, Kind: raftfsm.CmdRevoke, Text: "closing epoch 3: nothing was heard of n3, by its replicas neither"},
		raftfsm.Event{Index: 101, Kind: raftfsm.CmdSettle, Text: raftfsm.SettledText("n1", 4)})
	p := open(t, serve(t, st, events).url(), 390, 844, "light")
	p.says("Clients can write", "Nothing is wrong")
	p.await("document.querySelector('#issues').hidden && document.querySelector('#underway').innerText.includes('n2 was restarted')")
	p.await("document.querySelector('#latest').innerText.includes('no message arrived from n3')")
}
