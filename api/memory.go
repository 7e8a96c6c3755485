package api

import (
	"ha/internal/coded"
	"ha/mysqlctl/memtable"
)

// AskMemory requests the rows of the primary's MEMORY tables.
type AskMemory struct {
	Tables []memtable.Table `json:"tables"` // the tables that the requester has
}

// MemoryNote is one message of the response to AskMemory.
type MemoryNote struct {
	Refill *memtable.Refill `json:"refill,omitempty"`
	Error  *coded.Error     `json:"error,omitempty"`
}
