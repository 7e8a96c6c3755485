package mysqlctl

import "context"

// SetVariables are the names of all session variables that our sessions set.
func SetVariables() []string {
	var names []string
	for _, s := range settings {
		names = append(names, s.name)
	}
	return names
}

// SetGlobal sets a global variable as an agent may.
func (s *Server) SetGlobal(ctx context.Context, assignment string) error {
	return s.exec(ctx, "SET GLOBAL "+assignment)
}

// Heard are the columns by which a look tells how long ago something came from the source.
func (s *Server) Heard() string {
	d, _ := s.dialect()
	return d.heard()
}
