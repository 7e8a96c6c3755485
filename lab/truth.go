package lab

// watched adapts a Lab to truth.Cluster.
type watched struct{ *Lab }

// PIDs returns a host's processes of a kind.
func (w watched) PIDs(node, kind string) []int {
	h, err := w.Host(node)
	if err != nil {
		return nil
	}
	return h.PIDs(kind)
}
