package main

import "testing"

func TestOnlyEngineDependentTestsKeepTheirPrimary(t *testing.T) {
	for _, c := range []struct {
		script      string
		otherEngine bool
		want        bool
	}{
		{script: "SET default_storage_engine=MyISAM;\nALTER TABLE t ADD b INT;", otherEngine: true, want: true},
		{script: "SET default_storage_engine=MyISAM;\nUPDATE t SET a = 1;", otherEngine: true},
		{script: "SET default_storage_engine=InnoDB;\nALTER TABLE t ADD b INT;"},
		{script: "SET default_storage_engine='CSV';\nUPDATE t SET a = 1;", want: true},
	} {
		played := &test{script: c.script, direct: reference{OtherEngine: c.otherEngine}}
		if got := played.needsOnePrimary(); got != c.want {
			t.Errorf("%q: got %v, want %v", c.script, got, c.want)
		}
	}
}
