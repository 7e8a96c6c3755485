package lab_test

import (
	"context"
	"flag"
	"fmt"
	"os"
	"testing"
	"time"

	"ha/lab"
)

//ha:package mysql=long suite=lab-fast alone
//ha:package mariadb=long alone

var (
	all      = flag.Bool("all", false, "try every fault, not the quick ones only")
	table    = flag.String("table", "", "write what was seen to this `file`")
	byMysqld = flag.Bool("mysqld-acks", false, "strike a cluster with acks_by=mysqld")
	keeps    = flag.Bool("witness", false, "strike two data hosts and a witness that keeps the log, not three data hosts")
)

// shared is the lab that successive faults use. It is recreated after a fault that breaks it.
var (
	shared       *lab.Lab
	sharedFaulty bool
	editOptions  func(*lab.Options) // if set, changes the options of a new shared lab
)

// needLab skips the test if this machine cannot run a lab.
func needLab(t *testing.T) {
	t.Helper()
	if testing.Short() || os.Getenv("HA_MYSQLD") == "" {
		t.Skip("needs a mysqld: set HA_MYSQLD (make sets it), and no -short")
	}
	if m := lab.Missing(); m != "" {
		t.Skip("NOT TESTED: no lab can be made here: " + m)
	}
}

func newScene(t *testing.T) *scene {
	t.Helper()
	return newSceneOf(t, false)
}

// newSceneOf returns a scene with real agents, or with those of lab/faulty.
func newSceneOf(t *testing.T, faulty bool) *scene {
	t.Helper()
	needLab(t)
	if faulty != sharedFaulty {
		endShared()
	}
	if shared == nil {
		o := lab.Options{Hosts: 3, Clients: 2, Dir: labDir(), Mysqld: os.Getenv("HA_MYSQLD"), Faulty: faulty, ByMysqld: *byMysqld}
		if *keeps {
			o.Hosts, o.Witnesses, o.KeepLog = 2, 1, true
		}
		if editOptions != nil {
			editOptions(&o)
		}
		l, err := lab.Up(t.Context(), o)
		if err != nil {
			t.Fatal(err)
		}
		shared, sharedFaulty = l, faulty
		if current, err = l.NewScene(context.WithoutCancel(t.Context())); err != nil {
			endShared()
			t.Fatal(err)
		}
	} else if err := current.Resume(context.WithoutCancel(t.Context())); err != nil {
		endShared()
		t.Fatal(err)
	}
	if err := current.Grow(200, 20*time.Second); err != nil {
		endShared()
		t.Fatal(err)
	}
	return &scene{T: t, Scene: current}
}

// useLab gives the test a shared lab of its own, with other options.
func useLab(t *testing.T, edit func(*lab.Options)) {
	endShared()
	editOptions = edit
	t.Cleanup(func() { editOptions = nil; endShared() })
}

// current is the scene of the shared lab.
var current *lab.Scene

var scratch string

func labDir() string {
	dir, err := os.MkdirTemp(scratch, "lab")
	if err != nil {
		panic(err)
	}
	return dir
}

func TestMain(m *testing.M) {
	lab.Main()
	flag.Parse()
	if how := os.Getenv("HA_LAB_CHILD"); how != "" {
		child(how)
	}
	os.Exit(run(m))
}

func run(m *testing.M) int {
	var err error
	if scratch, err = lab.Scratch(); err != nil {
		panic(err)
	}
	defer os.RemoveAll(scratch)
	code := m.Run()
	endShared()
	for _, r := range results {
		if r.Failed != "" {
			fmt.Printf("FAILED %s: %s: %s\n", r.Group, r.Fault, r.Failed)
		}
	}
	if *table != "" && len(results) > 0 {
		if err := lab.WriteResults(*table, results, names()); err != nil {
			fmt.Fprintln(os.Stderr, err)
			return 1
		}
	}
	return code
}

func endShared() {
	if shared != nil {
		if current != nil {
			current.Stop()
		}
		shared.Down()
		shared, current = nil, nil
	}
}
