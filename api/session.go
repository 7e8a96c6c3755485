package api

// PathSession takes a POST whose request and response bodies carry the MySQL protocol to and from the socket
// of the agent's mysqld. Only the primary's agent accepts it.
const PathSession = "/v1/session"
