package coordinator

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"ha/api"
	"ha/config"
	"ha/internal/coded"
	"ha/raftfsm"
)

// Settings lists every setting of a policy with its value and default.
func Settings(p raftfsm.Policy) []api.Setting {
	normal := raftfsm.DefaultPolicy()
	out := []api.Setting{}
	for _, f := range raftfsm.PolicyFields {
		out = append(out, api.Setting{Name: f.Name, Value: f.Get(&p), Default: f.Get(&normal)})
	}
	return out
}

// SetPolicy changes settings atomically.
func (c *Coordinator) SetPolicy(ctx context.Context, in api.SetPolicy) (api.Policy, error) {
	var out api.Policy
	_, err := c.record(ctx, func(s *raftfsm.State, _ *raftfsm.View) (*raftfsm.Command, error) {
		if s.Cluster == "" {
			return nil, coded.Busy("the cluster is being bootstrapped").WithHint("try again in a second")
		}
		p, planned, err := PlanPolicy(s, in.Set)
		if out = planned; err != nil || len(out.Changed) == 0 {
			return nil, err
		}
		return &raftfsm.Command{Kind: raftfsm.CmdPolicy, Policy: &p}, nil
	})
	return out, err
}

// PlanPolicy checks name=value settings against a cluster. It returns the resulting policy and its description.
func PlanPolicy(s *raftfsm.State, set []string) (p raftfsm.Policy, out api.Policy, err error) {
	if err := CheckSettings(set); err != nil {
		return p, out, err
	}
	if p, err = s.Policy.With(set...); err == nil {
		err = raftfsm.CheckPrimaryZones(s, p.PrimaryZones)
	}
	if err != nil {
		return p, out, coded.Usage("%w", err)
	}
	if err := s.CheckPolicy(p); err != nil {
		return p, out, coded.Refused(coded.CodeMySQLOnly, "%w", err)
	}
	out.Settings = Settings(p)
	for i, was := range Settings(s.Policy) {
		if now := out.Settings[i]; now.Value != was.Value {
			out.Changed = append(out.Changed, api.Change{Name: was.Name, From: was.Value, To: now.Value})
		}
	}
	return p, out, nil
}

// CheckSettings validates name=value settings as far as is possible without the cluster, and reports
// all errors at once.
func CheckSettings(set []string) error {
	var wrong []string
	known := raftfsm.PolicyNames()
	seen := map[string]bool{}
	for _, setting := range set {
		name, value, ok := strings.Cut(setting, "=")
		i := slices.Index(known, name)
		switch near := config.Nearest(name, known); {
		case !ok:
			wrong = append(wrong, fmt.Sprintf("%q: want name=value", setting))
		case i < 0 && near != "":
			wrong = append(wrong, fmt.Sprintf("%s: no such setting; did you mean %s?", name, near))
		case i < 0:
			wrong = append(wrong, fmt.Sprintf("%s: no such setting; the settings are %s", name, strings.Join(known, ", ")))
		case seen[name]:
			wrong = append(wrong, name+": given twice")
		default:
			p := raftfsm.DefaultPolicy()
			if err := raftfsm.PolicyFields[i].Set(&p, value); err != nil {
				wrong = append(wrong, name+": "+valueError(value, err))
			}
		}
		seen[name] = true
	}
	switch len(wrong) {
	case 0:
		return nil
	case 1:
		return coded.Usage("%s", wrong[0]).WithHint("`ha config show` lists the settings.")
	}
	return coded.Usage("%d settings are wrong:\n  - %s", len(wrong), strings.Join(wrong, "\n  - ")).WithHint("`ha config show` lists the settings.")
}

// valueError turns an error from Go's parsers into a message for operators.
func valueError(value string, err error) string {
	var number *strconv.NumError
	switch {
	case errors.As(err, &number) && number.Func == "ParseBool":
		return fmt.Sprintf("%q is neither true nor false", value)
	case errors.As(err, &number):
		return fmt.Sprintf("%q is not a number", value)
	case strings.HasPrefix(err.Error(), "time: "):
		return fmt.Sprintf("%q is not a duration like 1500ms, 30s or 10m", value)
	}
	return err.Error()
}
