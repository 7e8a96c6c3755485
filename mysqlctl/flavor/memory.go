package flavor

// Memory supplies the SQL for MEMORY tables, which a restart empties.
//
// A server logs a transaction when it first opens such a table. With the feature EmptyTransactions, the other
// servers can adopt a replica's transaction. Otherwise it would make the replica errant, so ha suppresses it at
// the start, and logs it itself if the server becomes the primary.
type Memory interface {
	// InitScript returns the text of an init file that runs statements of any length and content.
	InitScript(statements []string) string
	// EndInitFile completes the user's init_file, whose last statement may lack a delimiter, so that more
	// statements can follow.
	EndInitFile(text string) string
	// OpenMemoryTables returns statements for the init file that open all MEMORY tables without logging anything. It
	// returns none for a server with the feature EmptyTransactions.
	OpenMemoryTables() []string
	// LogEmptied returns the statement that logs that a restart has emptied a table, whose name must be quoted.
	LogEmptied(table string) string
}
