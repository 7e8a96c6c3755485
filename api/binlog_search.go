package api

// PathBinlogSearch takes POST search.Query → one JSON search.Note per line, the last with a result or an
// error. The agent searches the binary logs of its mysqld, and stops if the client disconnects.
const PathBinlogSearch = "/v1/binlog/search"
