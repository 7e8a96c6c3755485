// This file records what the release's data need from a server, so that it is known while no server runs.

package kubernetes

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"slices"

	"ha/api"
	"ha/internal/coded"
	"ha/mysqlctl/option"
	"ha/mysqlctl/variable"
	"ha/raftfsm"
)

// dataOptionsKey in the cluster's Secret has the values of [variable.Fixed] as a JSON object, with "" for a default.
// Unlike an annotation, the pods can read it.
const dataOptionsKey = "data-options"

// options returns the options of mysqld as the chart passes them.
func (r *Release) options() option.Set {
	set := option.Set{}
	for _, name := range slices.Sorted(maps.Keys(r.Options)) {
		set[option.Name(name)] = option.New(name, r.Options[name])
	}
	return set
}

// recordOrigin notes how the release's data begin.
func (r *Release) recordOrigin(state *object) {
	state.Metadata.Annotations[restoreKey] = r.Restore.encode()
	state.Metadata.Annotations[versionKey] = ""
	state.Data[dataOptionsKey] = encodeDataOptions(r.options())
}

// recordData notes the primary's version, and completes a Secret that the user has created again.
func (j *Job) recordData(ctx context.Context) error {
	v, err := j.observe(ctx)
	if err != nil {
		return err
	}
	server := j.lastServer(ctx, v)
	return j.changeSecret(ctx, clusterSecret, func(s *object) {
		s.Metadata.Annotations[versionKey], s.Metadata.Annotations[productKey] = server.Version, server.Flavor.Product
		s.Data[dataOptionsKey] = encodeDataOptions(j.options())
	})
}

// lastServer returns the version and the product of the primary, or else the recorded ones. New data have no version.
func (j *Job) lastServer(ctx context.Context, v *view) *raftfsm.Report {
	if p := v.pods[v.status.Primary]; p != nil {
		if primary, err := ask[api.Self](ctx, j.secrets().String(), api.PathSelf, p.address); err == nil && primary.Report != nil &&
			primary.Report.Version != "" {
			return primary.Report
		}
	}
	recorded := j.state.Metadata.Annotations
	return &raftfsm.Report{Version: recorded[versionKey], Flavor: raftfsm.Flavor{Product: recorded[productKey]}}
}

func encodeDataOptions(options option.Set) []byte {
	values := map[string]string{}
	for _, name := range variable.Fixed() {
		values[name] = options.Value(name)
	}
	text, _ := json.Marshal(values) // strings always encode
	return text
}

// checkDataOptions refuses options that differ from the recorded ones. The trial cannot, because its server is empty.
func checkDataOptions(recorded []byte, options option.Set) error {
	var values map[string]string
	_ = json.Unmarshal(recorded, &values) // missing in a Secret that the user has made
	for _, name := range variable.Fixed() {
		if old, known := values[name]; known && old != options.Value(name) {
			return coded.Refused(coded.CodeMysqldConfig, "%s must stay at %s, with which the data were created", name, cmp.Or(old, "its default")).
				WithHint("Correct the values, and repeat the Helm command. To change this option, load a dump into a new release.")
		}
	}
	return nil
}
