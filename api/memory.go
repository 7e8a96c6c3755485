package api

import (
	"ha/internal/coded"
	"ha/mysqlctl"
)

// AskMemory requests the rows of the primary's MEMORY tables.
type AskMemory struct {
	Tables []mysqlctl.MemoryTable `json:"tables"` // the tables that the requester has
}

// MemoryNote is one message of the response to AskMemory.
type MemoryNote struct {
	Refill *mysqlctl.Refill `json:"refill,omitempty"`
	Error  *coded.Error     `json:"error,omitempty"`
}
