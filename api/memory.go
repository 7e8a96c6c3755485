package api

import (
	"ha/coded"
	"ha/mysqlctl"
)

// AskMemory asks for them.
type AskMemory struct {
	Tables []mysqlctl.MemoryTable `json:"tables"` // that the other has
}

// MemoryNote is the answer.
type MemoryNote struct {
	Refill *mysqlctl.Refill `json:"refill,omitempty"`
	Error  *coded.Error     `json:"error,omitempty"`
}
