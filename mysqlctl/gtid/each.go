package gtid

import "strconv"

// Each returns at most limit GTIDs of s, lowest first, in the format of gtid_next.
func (s Set) Each(limit int) []string {
	var all []string
	for _, src := range s.sources {
		name := src.uuid + ":"
		if src.tag != "" {
			name += src.tag + ":"
		}
		for _, iv := range src.intervals {
			for n := iv.first; n <= iv.last; n++ {
				if len(all) == limit {
					return all
				}
				all = append(all, name+strconv.FormatUint(n, 10))
			}
		}
	}
	return all
}
