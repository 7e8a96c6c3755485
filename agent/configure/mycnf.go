// This file reports edits of my.cnf that have no effect, because the cluster or ha.toml sets the same option.

package configure

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"ha/api"
	"ha/config"
	"ha/config/host"
	"ha/internal/coded"
	"ha/internal/wait"
	"ha/mysqlctl"
	"ha/mysqlctl/option"
	"ha/mysqlctl/optionfile"
	"ha/mysqlctl/variable"
	"ha/raftfsm"
)

// myCnfPoll is how often the agent looks for edits.
const myCnfPoll = 5 * time.Second

// myCnf is what is known about this host's option files.
type myCnf struct {
	digest string            // of the files that values are from; only watchMyCnf uses these two
	values map[string]string // by option
	// problems has the edits without an effect.
	problems atomic.Pointer[[]raftfsm.Problem]
	// affectsReplay means that an option is configured under which older binary logs may give other tables.
	affectsReplay atomic.Bool
}

func (o *options) watchMyCnf(ctx context.Context) {
	for {
		if err := o.checkMyCnf(ctx); err != nil { // package pending reports files that mysqld cannot read
			o.svc.Log.Debug("cannot read my.cnf", "err", err)
		}
		_, changed := o.svc.Effective()
		select {
		case <-changed:
		case <-time.After(wait.About(myCnfPoll)):
		case <-ctx.Done():
			return
		}
	}
}

func (o *options) checkMyCnf(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, api.SettingsTimeout)
	defer cancel()
	run := o.server.Config()
	if digest := optionfile.Digest(run.DefaultsFile); digest != o.myCnf.digest {
		values, err := mysqlctl.NextOptions(ctx, mysqlctl.Config{Mysqld: run.Mysqld, DefaultsFile: run.DefaultsFile})
		if err != nil {
			return err
		}
		o.myCnf.digest, o.myCnf.values = digest, values
	}
	shared, _ := o.svc.Config.SharedOptions(o.svc.current.Load().Values) // the set is complete even with an error
	own := option.Parse(run.Options)
	names := slices.Concat(slices.Collect(maps.Keys(o.myCnf.values)), slices.Collect(maps.Keys(shared)), slices.Collect(maps.Keys(own)))
	o.myCnf.affectsReplay.Store(slices.ContainsFunc(names, variable.AffectsReplay))
	if !o.mu.TryLock() { // a start may take hours
		return nil
	}
	defer o.mu.Unlock()
	st := *o.state.Load()
	var problems []raftfsm.Problem
	st.Hidden, problems = ignoredEdits(o.myCnf.values, st.Next, own, st.Hidden)
	o.myCnf.problems.Store(&problems)
	o.save(st)
	return nil
}

// ignoredEdits returns the options that override my.cnf now, and a problem for each that was edited there since.
func ignoredEdits(
	values map[string]string, shared, own option.Set, before map[string]host.HiddenOption,
) (now map[string]host.HiddenOption, problems []raftfsm.Problem) {
	overriding := option.Set{}
	maps.Copy(overriding, shared)
	maps.Copy(overriding, own)
	for _, name := range slices.Sorted(maps.Keys(overriding)) {
		by := overriding[name]
		if by.IsSecret() || by.IsRepeatable() {
			continue
		}
		value, inFile := values[name]
		hidden, known := before[name]
		harmless := !inFile || mysqlctl.SameOptionValue(value, by.Value())
		if !known || hidden.By != by || harmless {
			hidden = host.HiddenOption{By: by, MyCnf: value}
		}
		if now == nil {
			now = map[string]host.HiddenOption{}
		}
		now[name] = hidden
		if hidden.MyCnf == value {
			continue
		}
		where, change := "the cluster", "run `ha config set "+config.OptionPrefix+name+"="+cmp.Or(value, config.EmptyValue)+"`"
		if own.Has(name) {
			where, change = "mysql.options in ha.toml", "change it there"
		}
		problems = append(problems, raftfsm.Problem{Code: coded.CodeOption,
			Text: fmt.Sprintf("the edit of my.cnf to %s=%s has no effect, because %s sets %s", name, value, where, cmp.Or(by.Value(), config.EmptyValue)),
			Next: change + ", or remove the line from my.cnf"})
	}
	return now, problems
}
