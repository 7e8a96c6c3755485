package nodetest

import "context"

// DisabledEvents returns EventsOff.
func (s *Server) DisabledEvents(ctx context.Context) (n int, err error) {
	err = s.read(ctx, "DisabledEvents", func() { n = s.EventsOff })
	return n, err
}

// RecordEvents records nothing.
func (s *Server) RecordEvents(ctx context.Context) error { return s.read(ctx, "RecordEvents", nil) }

// EnableEvents resets EventsOff.
func (s *Server) EnableEvents(ctx context.Context) error {
	return s.change(ctx, "enableEvents", func() error { s.EventsOff = 0; return nil })
}
