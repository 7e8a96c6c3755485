// This file applies the cluster-wide options to this host's running mysqld.

package configure

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
	"unicode"

	"ha/agent/component"
	"ha/agent/node/mysqld"
	"ha/api"
	"ha/config"
	"ha/config/host"
	"ha/mysqlctl"
	"ha/mysqlctl/conn"
	"ha/mysqlctl/option"
)

const (
	retryInterval = time.Second
	// zoneOption depends on the data: mysqld looks up a named zone in tables that are empty on a new host.
	zoneOption = mysqlctl.ZoneOption
)

// options is a mysqld that follows the cluster-wide options.
type options struct {
	mysqld.Lifecycle
	svc     *Service
	server  *mysqlctl.Server
	applied func(ctx context.Context, name string)

	state     atomic.Pointer[host.ClusterOptions] // its sets are replaced, never changed
	settled   atomic.Int64                        // the revision for which nothing is left to do
	setErrors sync.Map                            // why SET GLOBAL failed, by option
	expected  sync.Map                            // what mysqld made of each live option, after rounding, by name
	reapply   sync.Map                            // the names of options whose variables may have another value than Live says
	started   chan struct{}

	mu       sync.Mutex // held during a start or a change
	failures failedStarts
	fallback atomic.Pointer[option.Set] // replaces the options of the next start, during a start or a trial

	zoneError atomic.Pointer[error] // why mysqld still lacks the zone that it was started without
	myCnf     myCnf
}

// Attach returns md wrapped so that it starts with the cluster's options. server is the real server behind md, and has
// NextOptions as its [mysqlctl.Config.Shared]. applied is called for each option that needs no restart.
func (svc *Service) Attach(md *mysqld.Server, server *mysqlctl.Server, applied func(context.Context, string)) *mysqld.Server {
	o := &options{Lifecycle: md.Lifecycle, svc: svc, server: server, applied: applied, started: make(chan struct{}, 1)}
	o.state.Store(new(host.ReadClusterOptions(svc.Config)))
	svc.mysqld.Store(o)
	wrapped := *md
	wrapped.Lifecycle = o
	return &wrapped
}

// NextOptions returns the cluster-wide options for the next start of mysqld.
func (svc *Service) NextOptions() option.Set {
	o := svc.mysqld.Load()
	if o == nil {
		return nil
	}
	return *cmp.Or(o.fallback.Load(), &o.state.Load().Next)
}

// RunWithMysqld applies each change of the options to the running mysqld.
func (svc *Service) RunWithMysqld(ctx context.Context) error {
	if o := svc.mysqld.Load(); o != nil {
		component.RunBounded(ctx, o.follow, o.shareDataOptions, o.watchMyCnf)
	}
	return nil
}

func (o *options) follow(ctx context.Context) {
	for svc := o.svc; ctx.Err() == nil; {
		_, changed := svc.Effective()
		var retry <-chan time.Time
		if err := o.reconcile(ctx); err != nil {
			svc.Log.Debug("cannot apply the cluster's options yet", "err", err)
			retry = time.After(retryInterval)
		}
		select {
		case <-changed:
		case <-retry:
		case <-o.started:
		case <-ctx.Done():
		}
	}
}

func (o *options) save(st host.ClusterOptions) {
	old := o.state.Swap(&st)
	if st.Rejected != "" && st.Rejected != old.Rejected {
		o.svc.Log.Warn("keeping the former options of mysqld instead of the cluster's", "why", st.Rejected)
	}
	if !reflect.DeepEqual(*old, st) {
		if err := st.Write(o.svc.Config); err != nil {
			o.svc.Log.Warn("cannot save the cluster's options", "err", err)
		}
	}
}

// accept makes the cluster's options those of the next start if they pass check. Options that were rejected are tried
// again when the cluster's settings or the host's overrides change. After a failed start, which check did not
// predict, the options themselves must change. An error means that check could not decide.
func (o *options) accept(check func(option.Set) error) error {
	section, st := o.svc.refresh(), *o.state.Load()
	wanted, err := o.svc.Config.SharedOptions(section.Values)
	if st.Revision == section.Revision() && maps.Equal(wanted, st.Wanted) {
		return nil
	}
	st.StartFailed = st.StartFailed && maps.Equal(wanted, st.Wanted)
	if st.StartFailed {
		st.Revision = section.Revision()
		o.save(st)
		return nil
	}
	accepted, rejected, err := acceptable(wanted, st.Next, err, check)
	if err != nil {
		return err
	}
	if !maps.Equal(accepted, st.Next) {
		o.failures = failedStarts{}
	}
	st.Revision = section.Revision()
	st.Wanted = wanted
	st.Next = accepted
	st.Rejected = rejected
	o.save(st)
	return nil
}

// acceptable returns the wanted options, with the former value of each that is refused or that check objects to. If an
// objection names no option, all are the former ones. An error means that check could not decide.
func acceptable(wanted, former option.Set, refused error, check func(option.Set) error) (accepted option.Set, why string, err error) {
	var objections []string
	accepted = wanted
	for objection := refused; objection != nil || !maps.Equal(accepted, former); objection = nil {
		if objection == nil {
			if objection = check(accepted); objection == nil {
				break
			}
			if !errors.Is(objection, mysqlctl.ErrInvalidConfig) {
				return nil, "", objection
			}
		}
		objections = append(objections, objection.Error())
		if next, named := withoutBlamed(accepted, former, objection); named {
			accepted = next
		} else {
			accepted = former
		}
	}
	return accepted, strings.Join(objections, "; "), nil
}

// withoutBlamed gives the changed options that an error names their former values. It returns false if it names none.
func withoutBlamed(set, former option.Set, err error) (option.Set, bool) {
	changed := differing(set, former)
	blamed := option.NamedIn(err.Error(), changed)
	if len(blamed) == 0 { // mysqld names only the value of an unknown engine or collation
		blamed = slices.DeleteFunc(changed, func(name string) bool { return !quotesValue(err.Error(), name, set.Text(name)) })
	}
	for _, name := range blamed {
		set = withOption(set, name, former[name])
	}
	return set, len(blamed) > 0
}

// quotesValue reports whether a message of mysqld is about an option's value. Many others contain a word such as InnoDB,
// or a number.
func quotesValue(message, name, value string) bool {
	message, value = strings.ToLower(message), strings.ToLower(value)
	isWord := strings.ContainsFunc(value, unicode.IsLetter)
	quotesWord := isWord && strings.Contains(message, "'"+value+"'")
	isEngine := value != "" && strings.HasSuffix(name, "_engine")
	namesEngine := isEngine && strings.Contains(message, "engine: "+value)
	return quotesWord || namesEngine
}

// available reports whether mysqld can check and take new options.
func (o *options) available() bool { return o.svc.MysqldRuns() && !o.svc.InMaintenance() }

func (o *options) reconcile(ctx context.Context) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	if !o.available() {
		return mysqlctl.ErrNotRunning
	}
	ctx, cancel := context.WithTimeout(ctx, api.SettingsTimeout)
	defer cancel()
	if err := o.accept(func(wanted option.Set) error { return o.check(ctx, wanted) }); err != nil {
		return err
	}
	st := *o.state.Load()
	names := differing(st.Live, st.Next)
	for name := range o.reapply.Range {
		names = append(names, name.(string))
	}
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		switch err := o.server.ApplyOption(ctx, name); {
		case errors.Is(err, mysqlctl.ErrStaticVariable):
		case conn.IsServerError(err): // some variables can be set only while replication is stopped
			o.setErrors.Store(name, err.Error())
		case err != nil:
			return err
		default:
			o.setErrors.Delete(name)
			o.expected.Delete(name)
			o.applied(ctx, name)
			st.Live = withOption(st.Live, name, st.Next[name])
			o.save(st)
		}
		o.reapply.Delete(name)
	}
	o.recordValues(ctx, st.Live)
	o.settled.Store(st.Revision)
	if err := o.completeZone(ctx); err != nil {
		return err
	}
	return o.missingZone()
}

// completeZone tries to give mysqld the time zone that its data lacked at its start.
func (o *options) completeZone(ctx context.Context) error {
	err := o.server.CompleteZone(ctx)
	if err == nil || conn.IsServerError(err) {
		o.zoneError.Store(&err)
	}
	return err
}

// recordValues reads the variables of newly applied options, so that describe can tell when a user has changed one.
func (o *options) recordValues(ctx context.Context, live option.Set) {
	for name, opt := range live {
		if _, found := o.server.Options.Persisted(name); found { // its value outlasts RESET PERSIST
			o.expected.LoadOrStore(name, opt.Text())
		} else if value, err := o.server.RunningValue(ctx, opt); err == nil {
			o.expected.LoadOrStore(name, value)
		}
	}
}

// missingZone returns an error while mysqld lacks its configured time zone.
func (o *options) missingZone() error {
	if why := o.zoneError.Load(); why != nil && *why != nil {
		return fmt.Errorf("this host runs without its %s until its time zone tables have that zone: %w", zoneOption, *why)
	}
	st := o.state.Load()
	if why, failed := o.setErrors.Load(zoneOption); failed && st.Live[zoneOption] != st.Next[zoneOption] {
		return fmt.Errorf("this host runs without the cluster's %s until its time zone tables have that zone: %s", zoneOption, why)
	}
	return nil
}

// check has the running mysqld check options. A check that was cut short does not count against them.
func (o *options) check(ctx context.Context, wanted option.Set) error {
	err := o.server.Options.CheckShared(ctx, wanted)
	return cmp.Or(ctx.Err(), err)
}

// describe adds the options that this host has from the cluster.
func (o *options) describe(ctx context.Context, values map[string]api.HostValue) {
	ctx, cancel := context.WithTimeout(ctx, answerTimeout/2)
	defer cancel()
	st := o.state.Load()
	for _, name := range slices.Concat(slices.Collect(maps.Keys(st.Next)), differing(st.Live, st.Next)) {
		v := api.HostValue{Source: api.FromCluster, Pending: st.Live[name] != st.Next[name]}
		if st.Next.Has(name) {
			v.Value = cmp.Or(st.Next.Text(name), config.EmptyValue)
		}
		if text, failed := o.setErrors.Load(name); failed && v.Pending {
			v.Error = text.(string)
		}
		if want, known := o.expected.Load(name); known && !v.Pending && o.available() {
			if now, err := o.server.RunningValue(ctx, st.Live[name]); err == nil && now != want && now != st.Live.Text(name) {
				v = api.HostValue{Value: cmp.Or(now, config.EmptyValue), Source: api.FromGlobal}
			}
		}
		if value, found := o.server.Options.Persisted(name); found {
			v = api.HostValue{Value: value, Source: api.FromPersist}
		}
		values[config.OptionPrefix+name] = v
	}
}

// differing returns the sorted keys whose values differ.
func differing[V comparable](a, b map[string]V) []string {
	keys := slices.AppendSeq(slices.Collect(maps.Keys(a)), maps.Keys(b))
	slices.Sort(keys)
	return slices.DeleteFunc(slices.Compact(keys), func(key string) bool { return a[key] == b[key] })
}

// withOption returns a copy of set with one option replaced, or removed if o is empty.
func withOption(set option.Set, name string, o option.Option) option.Set {
	out := option.Set{}
	maps.Copy(out, set)
	out[name] = o
	if o == "" {
		delete(out, name)
	}
	return out
}
