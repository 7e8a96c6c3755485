// Package container adapts an agent that is the main process of a container. mysqld cannot outlive such an agent, so
// the agent hands the primary role over and stops mysqld before it exits. Package restart does that. This
// package detects a container, and checks its user, mounts and capabilities (prepare.go).
//
// Forwarding signals and reaping orphans is in internal/pid1, and configuration by environment variables in
// package config.
package container

import (
	"os"
	"strconv"
	"time"

	"ha/internal/coded"
	"ha/internal/pid1"
)

const (
	modeVariable  = "HA_CONTAINER"
	graceVariable = "HA_GRACE_PERIOD"
	// defaultGrace is the grace period of Docker and Podman. A process cannot ask its runtime for the real one.
	defaultGrace = 10 * time.Second
)

// Mode describes the agent's container. The zero value means that the agent is not a container's main process.
type Mode struct {
	Enabled bool
	// Pod is true in Kubernetes. It changes only the advice.
	Pod bool
	// Grace is the time between the runtime's SIGTERM and its SIGKILL.
	Grace time.Duration
}

// Detect returns the mode of this process.
func Detect() (m Mode, err error) {
	if text := os.Getenv(modeVariable); text == "" {
		m.Enabled = pid1.IsMain()
	} else {
		m.Enabled, err = strconv.ParseBool(text)
		if err != nil {
			return m, coded.Usage("%s: %q is neither true nor false", modeVariable, text).
				WithHint("Correct the variable, or remove it to let ha detect a container.")
		}
	}
	if !m.Enabled {
		return m, nil
	}
	m.Grace, m.Pod = defaultGrace, os.Getenv("KUBERNETES_SERVICE_HOST") != ""
	if text := os.Getenv(graceVariable); text != "" {
		m.Grace, err = time.ParseDuration(text)
		if err != nil || m.Grace <= 0 {
			return m, coded.Usage("%s: %q is not a positive duration", graceVariable, text).
				WithHint("Give the container's stop timeout with a unit, such as 60s.")
		}
	}
	return m, nil
}
